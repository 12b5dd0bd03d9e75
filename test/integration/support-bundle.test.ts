/** `borealis support-bundle` in a home whose region is down. `test/robustness/workloads/prometheus.ts` has running hosts. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { run } from '../../src/cli/support/support-bundle.ts'
import { createHome, homeAt } from '../../src/host/home/home.ts'
import { LOG_TAIL_BYTES } from '../../src/host/interface/support-operations.ts'
import { unpackBundle } from '../support/region/support-bundle.ts'

const CANARY = 'Zx81canary'

it('a support bundle has the masked logs of a host that is down', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-support-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const home = homeAt(join(folder, 'home'))
  const to = join(folder, 'bundle.tar.gz')
  const input = { values: { to }, positionals: [], passedOn: [] }
  await assert.rejects(run(home, input), /there is no region in/)

  createHome(home)
  const longName = `${'n'.repeat(63)}.log.1`
  const logs = {
    'agent.log': `instance ${'n'.repeat(63)}: the engine ended (${CANARY}); it is being restarted\n`,
    [longName]: `"${' '.repeat(LOG_TAIL_BYTES)}the secret row"\nENOSPC: no space left on device\n`,
    ...{ 'api-calls.log': 'secret', 'api-calls.log.1': 'secret', 'data-api.log': 'secret', 'export.log': 'secret' },
  }
  for (const [name, text] of Object.entries(logs)) writeFileSync(join(home.logs, name), text)
  writeFileSync(home.rootKey, 'secret')
  symlinkSync(home.rootKey, join(home.logs, 'link.log'))
  const env = { ...process.env, BOREALIS_HOME: home.root, AWS_SECRET_ACCESS_KEY: CANARY }
  const command = [join(import.meta.dirname, '../../src/cli/main.ts'), 'support-bundle', '--to', to]
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { env, encoding: 'utf8' })
  assert.equal(status, 0, stderr)
  assert.equal(stdout, `${to} has logs of 1 of 1 hosts: host-1\n`)
  assert.match(stderr, /no status and events: no region runs.*host-1: no state of instances/s)
  assert.equal(statSync(to).mode & 0o777, 0o600)

  const files = unpackBundle(to)
  assert.deepEqual(
    [...files.keys()],
    ['bundle.json', 'host-1/host.json', 'host-1/logs/agent.log', `host-1/logs/${longName}`],
  )
  assert.match(
    files.get('host-1/logs/agent.log') ?? '',
    /^instance n{63}: the engine ended \(<\d+>\); it is being restarted\n$/,
  )
  assert.equal(files.get(`host-1/logs/${longName}`), 'ENOSPC: no space left on device\n')
  assert.ok(JSON.parse(files.get('host-1/host.json') ?? '').settings.includes('AWS_SECRET_ACCESS_KEY'))
  assert.ok(![...files.values()].join().includes(CANARY))

  const before = readFileSync(to)
  await assert.rejects(run(home, input), /it exists already/)
  assert.deepEqual(readFileSync(to), before)
})
