// e2e: always
/**
 * If root starts the region, the engines of each cluster run as a separate user without access to other clusters. Homes of
 * earlier versions, where one user ran all engines, can still be opened.
 */
import assert from 'node:assert/strict'
import { chmodSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { homeAt, instanceFolder } from '../../../src/host/home/home.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { runProgram, whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const skip =
  process.getuid?.() === 0 ? (whyNoMount() ?? false) : 'engines only have separate users if root starts the region'
/** The user of all engines in earlier versions. */
const FORMER_ID = 65_525
const modeOf = (path: string): string => (statSync(path).mode & 0o777).toString(8)

describe('the users of engines', { skip, timeout: 300_000 }, () => {
  let home: RegionHome
  before(async () => {
    home = await RegionHome.make(['--memory-mib', '64', '--copies', '1'])
    await home.up()
    await home.succeeds('cluster', 'create', 'other')
  })
  after(() => home?.[Symbol.asyncDispose]())

  const folderOf = ({ name }: InstanceStatus): string => instanceFolder(homeAt(home.root), name)
  const userOf = ({ enginePid }: InstanceStatus): number => statSync(`/proc/${enginePid}`).uid

  /** Tries to access an instance as the user of another one. @returns the successful attempts */
  async function reached(by: InstanceStatus, { enginePid, port }: InstanceStatus, folder: string): Promise<string[]> {
    const attempts = {
      data: `cat ${folder}/mount/data/PG_VERSION`,
      key: `cat ${folder}/run/server.key`,
      socket: `test -S ${folder}/run/.s.PGSQL.${port}`,
      logs: `ls ${folder}/logs`,
      sorts: `ls ${folder}/temporary/sorts`,
      memory: `true </proc/${enginePid}/mem`,
      'open files': `ls /proc/${enginePid}/fd/`,
      signals: `kill -0 ${enginePid}`,
      settings: `cat ${folder}/settings.json`,
      scratch: `ls ${folder}/scratch`,
      control: `test -w ${folder}/control.sock`,
    }
    const id = `${userOf(by)}`
    const user = ['--reuid', id, '--regid', id, '--clear-groups']
    const names = await Promise.all(
      Object.entries(attempts).map(async ([name, command]) => {
        const { status } = await runProgram('setpriv', [...user, '--', 'sh', '-c', command], { cwd: '/' })
        return status === 0 ? [name] : []
      }),
    )
    return names.flat()
  }

  it('can access the files, keys, sockets and memory of their own cluster only', async () => {
    const [demo, other] = [await home.writer(), await home.writer('other')]
    assert.notEqual(userOf(demo), userOf(other))
    for (const each of [demo, other]) assert.notEqual(userOf(each), FORMER_ID)
    const own = ['data', 'key', 'socket', 'logs', 'sorts', 'memory', 'open files', 'signals']
    assert.deepEqual(await reached(demo, demo, folderOf(demo)), own)
    assert.deepEqual(await reached(demo, other, folderOf(other)), [])
    assert.deepEqual(await reached(other, demo, folderOf(demo)), [])
  })

  it('may enter the parent folders of the home until the region stops, and do not change', async () => {
    const client = await home.connect()
    await client.query('CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n')
    await client.end()
    const before = userOf(await home.writer())
    // The home of the test belongs to root.
    assert.equal(modeOf(home.root), '701')
    const { hostChanges } = await home.status()
    assert(hostChanges.some((change) => change.startsWith(`mode of ${home.root}: 0701 instead of 0700`)))
    const folder = folderOf(await home.writer())
    process.kill((await home.status()).pid, 'SIGKILL')
    assert.equal(modeOf(home.root), '701')
    await home.down()
    assert.equal(modeOf(home.root), '700', 'restored by a command after the region was killed')

    // Like an earlier version left them. The files in the volume do not differ.
    rmSync(homeAt(home.root).accounts)
    chmodSync(folder, 0o755)
    for (const each of ['run', 'logs'])
      await runProgram('chown', ['-R', `${FORMER_ID}:${FORMER_ID}`, join(folder, each)])
    await home.up()
    const now = await home.writer()
    assert(![before, FORMER_ID].includes(userOf(now)))
    assert.equal(statSync(join(folder, 'logs')).uid, userOf(now))
    const again = await home.connect()
    const { rows } = await again.query('SELECT count(*)::int AS count FROM kept')
    await again.end()
    assert.deepEqual(rows, [{ count: 1000 }])
    await home.down()
    assert.equal(modeOf(home.root), '700', 'restored by the region itself')
  })
})
