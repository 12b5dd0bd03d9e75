/** `borealis exec`: runs a program under the security groups of a VPC. */
import { join } from 'node:path'
import type { Home } from '../../host/home/home.ts'
import { startChild } from '../../ipc/child.ts'
import { TableReader } from '../../network/table-file.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/exec.ts'
import { tell } from '../output/print.ts'
import type { Input } from '../usage/definition.ts'
import { type Assignment, FORWARDED_SIGNALS, type FromBroker, type ToBroker } from './broker-messages.ts'

const BROKER = join(import.meta.dirname, 'broker-main.ts')

/** Returns the environment without the variables that `scripts/setup.mjs` has added for our own processes. */
function userEnvironment(): NodeJS.ProcessEnv {
  const { _ADDED_BY_BOREALIS: added = '', ...environment } = process.env
  for (const name of added.split(',')) delete environment[name]
  return environment
}

/** @returns the program's exit status */
function runBrokered(assignment: Assignment): Promise<number> {
  const { NODE_COMPILE_CACHE, LD_LIBRARY_PATH } = process.env
  return new Promise((resolve, reject) => {
    const broker = startChild<ToBroker, FromBroker>({
      args: [BROKER],
      env: { NODE_COMPILE_CACHE, LD_LIBRARY_PATH },
      inheritsStdio: true,
      onMessage: (message) =>
        'status' in message
          ? resolve(message.status)
          : reject(new UserError(`the program was not started, as it cannot be isolated: ${message.problem}`)),
    })
    broker.send(assignment)
    for (const signal of FORWARDED_SIGNALS) process.on(signal, () => broker.send({ signal }))
    void broker.exited.then(({ how }) => reject(new UserError(`the program's connection broker has exited (${how})`)))
  })
}

export async function run(home: Home, { values, passedOn: command }: Input<typeof definition>): Promise<number> {
  if (!command[0]) throw new UsageError('exec: the program is missing after --')
  const { subnet, 'security-group': securityGroups, account = process.env.BOREALIS_ACCOUNT } = values
  const source = await ask(home, 'programSource', { subnet, securityGroups, ...(account && { account }) })
  const table = new TableReader(home.root).current()
  if (table === undefined) throw new UserError('this host has no network table yet: update and restart it')
  if (table.mode === 'log') tell('borealis: this region only logs the connections that its rules refuse')
  return runBrokered({
    home: home.root,
    source,
    launch: { command, environment: userEnvironment() },
    isDebuggable: values.debuggable,
  })
}
