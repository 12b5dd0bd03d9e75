// e2e: if-time
/** Stops regions in unusual states: started by a container, during their start, without an engine, without a home. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { ask } from '../../../src/region/commands/control-socket.ts'
import { beginRequest } from '../../support/api/unfinished-request.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const skip = whyNoMount() ?? false
const MAIN = join(import.meta.dirname, '../../../src/cli/main.ts')

it('`down` returns when all processes have ended, even if no parent waits for them', { skip }, async () => {
  await using home = await RegionHome.make([])
  // Like the first process of a container: the shell is replaced by a program that does not wait for its children.
  const command = [process.execPath, MAIN, 'up', '--no-demo']
  const parent = spawn('sh', ['-c', '"$0" "$@" & exec sleep 600', ...command], {
    env: home.environment,
    stdio: 'ignore',
  })
  const ended = once(parent, 'exit')
  try {
    await until('the region runs', () => home.status().catch(() => undefined))
    assert.match(await home.down(), /stopped/)
    assert.equal(parent.exitCode, null, 'the parent still runs')
  } finally {
    parent.kill()
    await ended
  }
})

it('`down` leaves no process if the first cluster is being created', { skip }, async () => {
  await using home = await RegionHome.make(['--memory-mib', '128'])
  const starting = home.borealis('up', '--detach')
  await until('the cluster exists', async () => (await home.status().catch(() => undefined))?.clusters.length === 1)
  assert.match(await home.down(), /stopped/)
  await starting
  await until('no process is left', () => home.processes().length === 0)
  await home.up()
  const client = await home.connect()
  await client.end()
})

it('commands say so while the region stops', { skip }, async () => {
  await using home = await RegionHome.make(['--no-demo', '--copies', '1'])
  await home.up()
  const { api } = await home.status()
  // The region waits for this request.
  using request = await beginRequest(`http://${api}`)
  const down = home.down()
  await until('the region stops', async () => (await home.status()).state === 'stopping')
  assert.equal((await home.status()).api, api)
  await assert.rejects(
    home.api((rds) => rds.describeDBClusters({})),
    /the region is stopping/,
  )
  for (const command of ['ready', 'published'] as const)
    await assert.rejects(ask(homeAt(home.root), command, {}), /the region is stopping/)
  request[Symbol.dispose]()
  assert.match(await down, /stopped/)
})

it('`up` reports a missing engine and exits', { skip }, async () => {
  await using home = await RegionHome.make([])
  rmSync(enginesFolder(home.root))
  const nowhere = {
    npm_config_registry: 'http://127.0.0.1:9',
    npm_config_cache: join(home.root, 'npm'),
    npm_config_fetch_retries: '0',
  }
  Object.assign(home.environment, nowhere)
  const { status, output } = await home.borealis('up', '--detach')
  assert.equal(status, 1)
  assert.match(
    output,
    /^borealis: cluster demo was created but is not available: PostgreSQL .* npm could not download it .*\n$/m,
  )
})

it('all processes end if the home was deleted', { skip }, async () => {
  await using home = await RegionHome.make(['--memory-mib', '128'])
  await home.up()
  rmSync(join(home.root, 'region'), { recursive: true, maxRetries: 10 })
  await until('no process is left', () => home.processes().length === 0, 60_000)
  assert.equal(home.mounts, 0)
})
