/** Runs programs as another user of the machine, to test what a user without access to a region can do. */
import { spawnSync } from 'node:child_process'

const NOBODY = 65_534
/** Any user id without an account. */
const STRANGER = 65_519

/** A user id other than `uid`; undefined if this process is not root, and so cannot change its user. */
export const foreignUser = (uid = process.getuid?.() ?? 0): number | undefined =>
  process.getuid?.() === 0 ? (uid === NOBODY ? STRANGER : NOBODY) : undefined

/** The command that runs a program as that user, without groups and privileges. */
export const asForeigner = (user: number, command: readonly string[]): readonly [string, ...string[]] => [
  'setpriv',
  ...['--reuid', `${user}`, '--regid', `${user}`, '--clear-groups', '--inh-caps', '-all', '--'],
  ...command,
]

export type Ability = 'list' | 'pass' | 'read' | 'write' | 'connect'

const PROBE = `
  const { accessSync, closeSync, constants, openSync, readdirSync, statSync, readFileSync } = require('node:fs')
  const { connect } = require('node:net')
  const can = (attempt) => { try { attempt(); return true } catch { return false } }
  const connects = (to) => new Promise((resolve) => {
    const socket = connect(to)
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false)).once('connect', () => socket.destroy())
  })
  const abilities = async ({ path, kind }) => {
    const found = []
    const add = (name, holds) => holds && found.push(name)
    if (kind === 'tcp') {
      const colon = path.lastIndexOf(':')
      add('connect', await connects({ host: path.slice(0, colon), port: Number(path.slice(colon + 1)) }))
    } else if (kind === 'socket') add('connect', await connects(path))
    else if (kind === 'folder') {
      add('list', can(() => readdirSync(path)))
      add('pass', can(() => accessSync(path, constants.X_OK)))
      add('write', can(() => accessSync(path, constants.W_OK)))
    } else {
      add('read', can(() => closeSync(openSync(path, constants.O_RDONLY | constants.O_NONBLOCK))))
      add('write', can(() => closeSync(openSync(path, constants.O_WRONLY | constants.O_NONBLOCK))))
    }
    return found
  }
  const run = async () => {
    const answers = []
    for (const target of JSON.parse(readFileSync(0, 'utf8'))) answers.push(await abilities(target))
    process.stdout.write(JSON.stringify(answers))
  }
  run()
`

export interface Target {
  readonly path: string
  readonly kind: 'tcp' | 'socket' | 'folder' | 'file'
}

/** What the user can do with each path. */
export function abilitiesOf(user: number, targets: readonly Target[]): readonly (readonly Ability[])[] {
  const [program, ...args] = asForeigner(user, [process.execPath, '--input-type=commonjs', '-e', PROBE])
  const { stdout, stderr, status } = spawnSync(program, args, {
    cwd: '/',
    input: JSON.stringify(targets),
    encoding: 'utf8',
    maxBuffer: 1 << 26,
    env: { PATH: process.env.PATH },
  })
  if (status !== 0) throw new Error(`as user ${user}: ${stderr}`)
  return JSON.parse(stdout)
}
