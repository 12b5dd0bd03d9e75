/** `borealis` without a command: says what to do next. */
import { type Home, homeAt } from '../host/home/home.ts'
import { ask, NotRunning } from '../region/commands/control-socket.ts'
import { COMMAND } from './output/command-name.ts'
import { print } from './output/print.ts'

const STOPPED = (home: string): string => `Borealis is an open, self-hosted Amazon Aurora. No region runs in ${home}.

  ${COMMAND} doctor        check whether this machine can run it
  ${COMMAND} up            start it, with the cluster demo; Ctrl-C stops it and keeps the data
  ${COMMAND} up --detach   the same in the background
  ${COMMAND} help          all commands`

function runningText(clusters: readonly { readonly name: string; readonly status: string }[]): string {
  const [first] = clusters
  const lines = clusters.map(({ name, status }) => `  cluster ${name}: ${status}`)
  const next =
    first === undefined
      ? [`  ${COMMAND} cluster create NAME   create a cluster`]
      : [`  ${COMMAND} cluster url ${first.name}   print a URL to connect to it`]
  return ['Borealis is running.', ...lines, '', ...next, `  ${COMMAND} status, ${COMMAND} help`].join('\n')
}

export async function run(home: Home): Promise<number> {
  try {
    print(runningText((await ask(homeAt(home.root), 'status', {})).clusters))
  } catch (error) {
    if (!(error instanceof NotRunning)) throw error
    print(STOPPED(home.root))
  }
  return 0
}
