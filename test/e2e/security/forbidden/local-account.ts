/** Actions that another account of the machine must not be able to do. */
import assert from 'node:assert/strict'
import { globSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { runProgram } from '../../../support/filesystem/fuse-mounts.ts'
import { type Ability, abilitiesOf, asForeigner, type Target as Probe } from '../../../support/security/foreign-user.ts'
import { socketProblems } from '../../../support/security/security-page.ts'
import { type Action, cannot, type Target } from './action.ts'

export interface LocalAccount extends Target {
  readonly uid: number
}

function probeOf(path: string): Probe {
  const stats = statSync(path)
  return { path, kind: stats.isDirectory() ? 'folder' : stats.isSocket() ? 'socket' : 'file' }
}

/** @param pattern of paths below the home, which must exist; ENGINE_PID is the process id of the writer's engine */
const noAccess = (ability: Ability, pattern: string): Action<LocalAccount> =>
  cannot(`${ability} ${pattern}`, async ({ home, cluster, uid }) => {
    const { enginePid } = await home.writer(cluster)
    const paths = globSync(resolve(home.root, pattern.replace('ENGINE_PID', `${enginePid}`)))
    assert.notDeepEqual(paths, [], 'nothing matches the pattern')
    const abilities = abilitiesOf(uid, paths.map(probeOf))
    assert.deepEqual(
      paths.filter((_, i) => abilities[i]?.includes(ability)),
      [],
    )
  })

async function signalEngine({ home, cluster, uid }: LocalAccount): Promise<void> {
  const [program, ...args] = asForeigner(uid, ['sh', '-c', `kill -0 ${(await home.writer(cluster)).enginePid}`])
  assert.match((await runProgram(program, args, { cwd: '/', env: { PATH: process.env.PATH } })).output, /not permitted/)
}

async function callWithoutSignature({ home }: LocalAccount): Promise<void> {
  const body = new URLSearchParams({ Action: 'DescribeDBClusters', Version: '2014-10-31' })
  assert.equal((await fetch(`http://${(await home.status()).api}/`, { method: 'POST', body })).status, 403)
}

export const LOCAL_ACCOUNT: readonly Action<LocalAccount>[] = [
  noAccess('connect', 'region/*.sock'),
  noAccess('connect', 'region/sockets/*'),
  noAccess('connect', 'zones/*/control.sock'),
  noAccess('read', 'region/*.sqlite'),
  noAccess('read', 'logs/*'),
  noAccess('read', 'instances/*/settings.json'),
  noAccess('read', '/proc/ENGINE_PID/environ'),
  noAccess('pass', 'instances/*/{run,logs,mount}'),
  noAccess('pass', 'zones'),
  noAccess('write', 'authority.crt'),
  noAccess('write', 'instances'),
  cannot('find a socket that docs/reference/sockets-and-files.md lacks', async ({ home, uid }) =>
    assert.deepEqual(await socketProblems(home, uid), []),
  ),
  cannot('send signals to the engine', signalEngine),
  cannot('call the API without a signature', callWithoutSignature),
]
