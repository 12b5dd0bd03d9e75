// e2e: always
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { isAlive, statusOf } from '../../../src/system/process/processes.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'
import { CountingServer, connectScript } from '../../support/security/counting-server.ts'
import { Tenant, type Vpc } from '../../support/security/tenant.ts'

const BOREALIS = join(import.meta.dirname, '../../../bin/borealis')

const node = (script: string): string[] => [process.execPath, '-e', script]

describe('borealis exec', { skip: whyNoMount() ?? false }, () => {
  let home: RegionHome
  let tenant: Tenant
  let vpc: Vpc
  let group: string
  withSharedRegion(async (shared) => {
    home = shared
    tenant = await Tenant.first(home)
    vpc = await tenant.createVpc()
    group = await tenant.createEmptyGroup(vpc)
  })

  const execArguments = (): string[] => ['exec', '--subnet', vpc.subnet, '--security-group', group, '--']
  const exec = (...command: string[]) => home.borealis(...execArguments(), ...command)
  const commandLine = (...command: string[]): string[] => [process.execPath, BOREALIS, ...execArguments(), ...command]

  /** Starts a command in its own process group, without the variables for which Borealis has defaults. */
  function start([program = '', ...args]: readonly string[]) {
    const env = { ...home.environment, SHELL: '/bin/sh', GLIBC_TUNABLES: undefined, NODE_COMPILE_CACHE: undefined }
    const child = spawn(program, args, { env, detached: true })
    let output = ''
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        output += text
      })
    return {
      child,
      printed: (pattern: RegExp) => until(`it prints ${pattern}`, () => pattern.exec(output)?.[0]),
      finished: once(child, 'close').then(([status]) => ({ status, output })),
      [Symbol.dispose]: () => void child.kill('SIGKILL'),
    }
  }

  it('applies security groups to child processes, and explains refusals', async () => {
    const { port, group: target } = await tenant.createCluster('shop', vpc)
    // The gateway's address must not bypass the rules.
    const { hostname: host } = new URL((await home.borealis('cluster', 'url', 'shop')).output)
    const client = ['sh', '-c', '"$@"; true', 'sh', ...node(connectScript({ host, port }))]
    const { output } = await exec(...client)
    assert.match(output, /^EACCES$/m)
    assert.match(output, new RegExp(`from sh in ${vpc.subnet} to cluster shop .*no outbound rule of ${group}`))
    await tenant.changeRule('Authorize', 'Egress', group, target)
    await tenant.changeRule('Authorize', 'Ingress', target, group)
    assert.equal((await exec(...client)).output, 'connected\n')
  })

  it('lets the program reach local servers and the API', async () => {
    const path = `\0${home.root}`
    using tcp = await CountingServer.listen()
    using _unix = await CountingServer.listen({ path })
    const script = `${connectScript({ host: '127.0.0.1', port: tcp.port }, { path })}
      const { STS } = await import('${import.meta.resolve('@aws-sdk/client-sts')}')
      console.log((await new STS(${JSON.stringify(tenant.signing)}).getCallerIdentity({})).Account)`
    assert.match((await exec(...node(script))).output, /^connected\nconnected\n\d{12}\n$/)
  })

  it('passes on input, arguments, environment and exit status', async () => {
    const script = 'cat; echo "$0 $BOREALIS_HOME"; env | grep -e TUNABLES= -e COMPILE_CACHE= -e ADDED_BY; exit 7'
    using run = start(commandLine('sh', '-c', script, '--help'))
    run.child.stdin.end('input\n')
    assert.deepEqual(await run.finished, { status: 7, output: `input\n--help ${home.root}\n` })
    assert.equal((await exec('no-such-program')).status, 127)
  })

  it('leaves the standard streams blocking', async () => {
    const { output } = await exec('sh', '-c', 'sed -n s/^flags://p /proc/self/fdinfo/[012]')
    const flags = output
      .trim()
      .split('\n')
      .map((octal) => Number.parseInt(octal, 8) & constants.O_NONBLOCK)
    assert.deepEqual(flags, [0, 0, 0])
  })

  it('delivers each signal once, whether it went to the command or to its process group', async () => {
    const script = `for (const name of ['SIGINT', 'SIGUSR1']) process.on(name, () => console.log(name))
      process.stdin.resume()
      console.log('ready')`
    using run = start(commandLine(...node(script)))
    await run.printed(/ready/)
    process.kill(-run.child.pid!, 'SIGINT')
    await run.printed(/SIGINT/)
    run.child.kill('SIGUSR1')
    await run.printed(/SIGUSR1/)
    run.child.kill('SIGTERM')
    assert.deepEqual(await run.finished, { status: 143, output: 'ready\nSIGINT\nSIGUSR1\n' })
  })

  // Like Python's, Perl's signal handlers lack SA_RESTART.
  const perl = (script: string): string[] => [
    ...['perl', '-MSocket', '-le'],
    `sub tcp { socket(my $s, AF_INET, SOCK_STREAM, 0) or die $!; $s }
    $server = tcp; bind($server, sockaddr_in(0, INADDR_LOOPBACK)); listen($server, 0); $to = getsockname($server);
    $SIG{ALRM} = sub {}; ${script}`,
  ]

  it('begins every connection of a child process that gets signals', async () => {
    const script = `
      $child = fork;
      if ($child) { kill(ALRM, $child), select(undef, undef, undef, 0.002) until waitpid($child, 1); exit }
      for (1..300) {
        $s = tcp; connect($s, $to);
        next unless (sockaddr_in(getsockname($s)))[0];
        1 until accept($accepted, $server);
        $count++
      }
      print $count`
    assert.equal((await exec(...perl(script))).output, '300\n')
  })

  it('lets a signal interrupt the wait for a server whose backlog is full', async () => {
    const script = `connect($first = tcp, $to); alarm 2; connect(tcp, $to); print $!{EINTR} ? 'interrupted' : $!`
    assert.equal((await exec(...perl(script))).output, 'interrupted\n')
  })

  it('lets the program be suspended, and be debugged on request', async () => {
    using run = start(commandLine('sh', '-c', 'echo $$; kill -STOP $$; echo continued'))
    const pid = Number(await run.printed(/\d+/))
    const isStopped = (): boolean => statusOf(pid)?.[0]?.toUpperCase() === 'T'
    await until('it has stopped', isStopped)
    const { output } = await home.borealis(
      ...execArguments().toSpliced(1, 0, '--debuggable'),
      'cat',
      '/proc/self/status',
    )
    assert.match(output, /^TracerPid:\s0$/m)
    assert(isStopped())
    process.kill(pid, 'SIGCONT')
    assert.deepEqual(await run.finished, { status: 0, output: `${pid}\ncontinued\n` })
  })

  it('gives the program the terminal', async () => {
    const program = "'echo ready; read line </dev/tty; test -t 1 && echo got $line; exec sleep 60'"
    using run = start(['script', '-qec', `exec ${commandLine('sh', '-c', program).join(' ')}`, '/dev/null'])
    await run.printed(/ready/)
    run.child.stdin.write('it\n')
    await run.printed(/got it/)
    run.child.stdin.write('\x03')
    assert.equal((await run.finished).status, 130)
  })

  it('leaves no process behind when it is killed', async () => {
    using run = start(commandLine('sh', '-c', 'echo $$ $PPID; exec sleep 60'))
    const pids = (await run.printed(/\d+ \d+/)).split(' ').map(Number)
    run.child.kill('SIGKILL')
    await until('the program and its broker have exited', () => !pids.some(isAlive))
  })

  it('serves a daemon that outlives the program', async () => {
    using server = await CountingServer.listen()
    const daemon = `while kill -0 $0; do sleep 0.05; done; : </dev/tcp/127.0.0.1/${server.port}`
    using blocker = start(['sleep', '60'])
    const { output } = await exec('bash', '-c', `(${daemon}) >/dev/null 2>&1 & echo $PPID`, `${blocker.child.pid}`)
    assert(isAlive(Number(output)), output)
    blocker.child.kill()
    await until(
      'it has connected, and the broker has exited',
      () => server.connections === 1 && !isAlive(Number(output)),
    )
  })

  it('starts nothing after a wrong argument', async () => {
    const { status, output } = await home.borealis('exec', '--subnet', 'subnet-0', 'echo', 'started')
    assert.notEqual(status, 0)
    assert.match(output, /^borealis: .*subnet-0.*\n$/)
    assert.match((await exec()).output, /the program is missing/)
  })
})
