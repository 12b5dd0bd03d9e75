// e2e: if-time, alone
/** Runs the command lines of `deploy/` on three hosts, with the environment and the signals that Docker and systemd would give. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import { isComplete, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'

const ROOT = join(import.meta.dirname, '../../..')
const read = (name: string): string => readFileSync(join(ROOT, 'deploy', name), 'utf8')
const MEMORY = ['--memory-mib', '256']

/** The words of each service's `command`, without its address. */
const composeCommands = (): string[][] =>
  [...read('compose.yaml').matchAll(/command: \[[\d.]+, (.*)\]/g)].map(([, words]) =>
    words!.replaceAll("'", '').split(', '),
  )

function unitCommand(name: string): string[] {
  const [, line = ''] = new RegExp(`^${name}=(.*)$`, 'm').exec(read('borealis.service')) ?? []
  return line.split(' ').flatMap((word) => (word.startsWith('$') ? MEMORY : word.replace('/opt/borealis', ROOT)))
}

describe('the files for deployments', { skip: await hostsProblem() }, async () => {
  const region = await suiteHosts(3)
  const running = new Map<RegionHost, ChildProcess>()

  /** Has neither `HOME` nor a locale. */
  function environmentOf({ home }: RegionHost): NodeJS.ProcessEnv {
    const settings = Object.entries(home.environment).filter(([name]) => name.startsWith('BOREALIS_'))
    const INVITATION_FOLDER = region.host(3).home.root
    return { ...Object.fromEntries(settings), PATH: `${join(ROOT, 'bin')}:${process.env.PATH}`, INVITATION_FOLDER }
  }

  function start(host: RegionHost, command: readonly string[]): void {
    mkdirSync(join(host.home.root, 'logs'), { recursive: true })
    const log = openSync(join(host.home.root, 'logs/region.log'), 'a')
    running.set(host, host.machine.spawn(command, { env: environmentOf(host), cwd: '/', stdio: ['ignore', log, log] }))
    closeSync(log)
  }

  async function stop(host: RegionHost): Promise<void> {
    const main = running.get(host)!
    main.kill('SIGTERM')
    assert.deepEqual(await once(main, 'exit'), [0, null])
    await until('no process is left', () => host.machine.pids().length === 0, SETTLE_MS_MAX)
  }

  const hasHosts = (count: number) =>
    region.host(1).statusWhen(`${count} hosts work`, (status) => {
      const active = status.machines.filter(({ state }) => state === 'active')
      return active.length === count && (count < 3 || isComplete(status))
    })

  async function queryThrough(host: RegionHost, statement: string): Promise<string> {
    const PGPASSWORD = await host.borealis('cluster', 'password', 'demo')
    const command = ['psql', '-h', host.machine.address, '-U', 'postgres', '-Atc', statement]
    return (await region.host(1).machine.run(command, { env: { ...process.env, PGPASSWORD } })).trim()
  }

  function startService(host: RegionHost, ...variables: readonly string[]): void {
    const script = ['env', ...variables, 'sh', join(ROOT, 'deploy/start-host.sh')]
    start(host, [...script, host.machine.address, ...composeCommands()[region.hosts.indexOf(host)]!, ...MEMORY])
  }

  async function loseHome(host: RegionHost): Promise<void> {
    await stop(host)
    for (const name of readdirSync(host.home.root))
      if (name !== 'engines') rmSync(join(host.home.root, name), { recursive: true })
  }

  it('let the services of Compose form a region, whose hosts all lead to the writer', async () => {
    for (const number of [1, 2]) startService(region.host(number))
    await hasHosts(2)
    startService(region.host(3))
    await hasHosts(3)
    await queryThrough(region.host(3), 'CREATE TABLE kept AS SELECT 7 AS id')
    assert.equal(await queryThrough(region.host(2), 'TABLE kept'), '7')
  })

  it('let the first service replace its former self after the loss of its home', async () => {
    await loseHome(region.host(1))
    startService(region.host(1))
    const { machines } = await hasHosts(3)
    assert.deepEqual(
      machines.map(({ name, zone }) => `${name} ${zone}`),
      ['host-2 b', 'host-3 c', 'host-4 a'],
    )
    assert.equal(await queryThrough(region.host(1), 'TABLE kept'), '7')
    await stop(region.host(2))
  })

  it('let the unit start a host, clean up after a kill, and stop it', async () => {
    const host = region.host(2)
    const mounts = async () => (await host.machine.run(['cat', '/proc/mounts'])).includes(host.home.root)
    const afterStop = () => host.machine.run(unitCommand('ExecStopPost'), { env: environmentOf(host), cwd: '/' })
    start(host, unitCommand('ExecStart'))
    await hasHosts(3)
    await host.machine.kill()
    await afterStop()
    assert(!(await mounts()))
    start(host, unitCommand('ExecStart'))
    await host.statusWhen('it is back', isComplete)
    await stop(host)
    assert.match(await afterStop(), /not running/)
  })

  it('stop a service with an empty home that finds no majority', async () => {
    const host = region.host(1)
    await loseHome(host)
    startService(host, 'JOIN_SECONDS=1')
    assert.deepEqual(await once(running.get(host)!, 'exit'), [1, null])
    assert.match(host.home.logs(), /host recover.*region restore/)
  })
})
