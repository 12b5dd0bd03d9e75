// e2e: always

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  closeSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { inOwnNamespaces } from '../../../src/fuse/own-namespaces.ts'
import { MountError, openAndMount, unmountHere } from '../../../src/fuse/real-mount.ts'
import {
  type Finished,
  hasProgram,
  Place,
  runProgram,
  SERVER,
  startServer,
  whyNoMount,
} from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { OrdinaryUser } from '../../support/security/ordinary-user.ts'

const reason = whyNoMount()
const skip = reason ?? false
const isRoot = process.getuid?.() === 0
const NOBODY = 65_534

const REAL_MOUNT = join(import.meta.dirname, '../../../src/fuse/real-mount.ts')

/** Whether a process has this path in its arguments. */
const hasProcessFor = (path: string): boolean =>
  readdirSync('/proc').some((pid) => {
    try {
      return /^\d+$/.test(pid) && readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(path)
    } catch {
      return false
    }
  })

const codeOf = (work: () => unknown): unknown => {
  try {
    work()
    return undefined
  } catch (error) {
    return (error as NodeJS.ErrnoException).code
  }
}

describe('a mount', { skip }, () => {
  it('can be used, and leaves nothing behind', async () => {
    using place = new Place()
    await using server = await startServer(place.path)
    assert.equal(place.mounts, 1)
    writeFileSync(join(place.path, 'file'), 'content')
    assert.equal(readFileSync(join(place.path, 'file'), 'utf8'), 'content')
    assert.equal(statfsSync(place.path).bsize > 0, true)
    const { status, counts } = await server.end()
    assert.equal(status, 0)
    assert.equal(counts?.reason, 'unmounted')
    assert.equal(place.mounts, 0)
    assert.deepEqual(readdirSync(place.path), [])
  })

  it('ends when another process unmounts it', async () => {
    using place = new Place()
    await using server = await startServer(place.path)
    unmountHere(place.path)
    assert.equal((await server.ended).status, 0)
  })

  it('waits for open files before it ends, for a limited time', async () => {
    using place = new Place()
    await using server = await startServer(place.path)
    const holder = spawn('sleep', ['60'], { cwd: place.path, stdio: 'ignore' })
    try {
      const startedMs = performance.now()
      const { status, counts } = await server.end()
      assert.deepEqual([status, counts?.reason], [0, 'closed'])
      assert.equal(performance.now() - startedMs >= 900, true)
    } finally {
      holder.kill('SIGKILL')
    }
  })

  it('is refused with a one-line message if the path is already in use', async () => {
    using place = new Place()
    await using _server = await startServer(place.path)
    await assert.rejects(openAndMount(place.path), (error) => error instanceof MountError && error.code === 'InUse')
    const second = await runProgram(process.execPath, [SERVER, place.path])
    assert.equal(second.status, 1)
    assert.match(second.output, /^.* is in use: .*\n$/)
    assert.equal(place.mounts, 1)
  })

  it('is refused with a one-line message if the path is not a folder', async () => {
    using place = new Place()
    for (const path of [place.beside('nothing'), place.beside('nothing/deeper'), '/proc/version']) {
      const { status, output } = await runProgram(process.execPath, [SERVER, path])
      assert.equal(status, 1)
      assert.match(output, /^.* is not a directory to mount on.*\n$/)
    }
  })

  it('counts as in use while its server hangs', async () => {
    using place = new Place()
    await using server = await startServer(place.path)
    server.child.kill('SIGSTOP')
    await assert.rejects(openAndMount(place.path), (error) => error instanceof MountError && error.code === 'InUse')
    server.child.kill('SIGCONT')
    assert.equal((await server.end()).status, 0)
  })

  it('has a descriptor that child processes of the server do not inherit', async () => {
    using place = new Place()
    await using server = await startServer(place.path)
    const folder = `/proc/${server.child.pid}/fd`
    const device = readdirSync(folder).filter((fd) => {
      try {
        return readlinkSync(join(folder, fd)) === '/dev/fuse'
      } catch {
        return false
      }
    })
    assert.equal(device.length, 1)
    const flags = /^flags:\s*([0-7]+)$/m.exec(readFileSync(`/proc/${server.child.pid}/fdinfo/${device[0]}`, 'utf8'))
    assert.notEqual(Number.parseInt(flags?.[1] ?? '0', 8) & 0o2000000, 0, 'close-on-exec')
  })
})

describe('a killed server', { skip }, () => {
  it('leaves a dead mount, on which callers get ENOTCONN and which the next server removes', async () => {
    using place = new Place()
    const first = await startServer(place.path)
    await first.end('SIGKILL')
    assert.equal(
      codeOf(() => statfsSync(place.path)),
      'ENOTCONN',
    )
    assert.equal(place.mounts, 1)
    await using second = await startServer(place.path)
    assert.equal(place.mounts, 1)
    assert.equal(statSync(place.path).isDirectory(), true)
    assert.equal((await second.end()).status, 0)
    assert.equal(place.mounts, 0)
  })

  for (const mode of ['detach', 'cut']) {
    it(`leaves no process that could unmount the next mount (${mode})`, async () => {
      using place = new Place()
      const killed = `const { unmount } = await import(process.argv[1])
        void unmount(process.argv[2], process.argv[3])
        process.kill(process.pid, 'SIGKILL')`
      const slowSetpriv = `#!/bin/sh\nsleep 0.5; PATH='${process.env.PATH}' exec setpriv "$@"`
      writeFileSync(place.beside('setpriv'), slowSetpriv, { mode: 0o755 })
      const env = { PATH: `${place.root}:${process.env.PATH}` }
      await once(spawn(process.execPath, ['-e', killed, REAL_MOUNT, place.path, mode], { env }), 'exit')
      const fd = await openAndMount(place.path)
      try {
        await until('no other process uses the path', () => !hasProcessFor(place.path))
        assert.equal(place.mounts, 1)
      } finally {
        closeSync(fd)
      }
    })
  }

  it('leaves only one dead mount, even after ten kills during writes', async () => {
    using place = new Place()
    for (let round = 0; round < 10; round++) {
      const server = await startServer(place.path, '--memory')
      const writing = runProgram('sh', ['-c', 'while echo x >> file; do :; done'], { cwd: place.path })
      await sleep(20 * round)
      await server.end('SIGKILL')
      await writing
      assert.equal(place.mounts, 1)
    }
  })
})

describe('mounting in a user namespace', { skip }, () => {
  /** Mounts in a new mount namespace, which disappears with its last process. */
  const inNamespaces = (place: Place, device: string, { uid }: { readonly uid?: number }): Promise<Finished> => {
    const server = `"${process.execPath}" "${SERVER}" "${place.path}" --device "${device}"`
    const script =
      `${server} & server=$!; for i in $(seq 100); do grep -q " ${place.path} " /proc/self/mountinfo && break; sleep 0.1; done; ` +
      `echo content > "${place.path}/file" && cat "${place.path}/file" && stat -c %u "${place.path}/file"; kill $server; wait $server`
    const args = ['--user', '--map-current-user', '--keep-caps', '--mount', 'sh', '-c', script]
    return runProgram('unshare', args, {
      ...(uid === undefined ? {} : { uid, gid: uid }),
      env: { PATH: process.env.PATH },
    })
  }
  const forbidden = ({ output }: Finished): string | undefined =>
    /unshare: .*(?:Operation not permitted|No space left on device|unrecognized option).*/.exec(output)?.[0]

  it('works for root', { skip: isRoot ? false : 'we are not root' }, async (t) => {
    using place = new Place()
    const finished = await inNamespaces(place, '/dev/fuse', {})
    const why = forbidden(finished)
    if (why !== undefined) return t.skip(why)
    assert.match(finished.output, /ready\n(?:.*\n)*content\n0\n/)
    assert.equal(finished.status, 0, finished.output)
    assert.equal(place.mounts, 0)
  })

  it('works for `nobody` if all users may open the device', { skip: isRoot ? false : 'we are not root' }, async (t) => {
    using place = new Place()
    const device = place.beside('fuse')
    const made = await runProgram('mknod', ['-m', '666', device, 'c', '10', '229'])
    if (made.status !== 0) return t.skip(made.output)
    chmodSync(place.root, 0o755)
    await runProgram('chown', [`${NOBODY}:${NOBODY}`, place.path])
    const reachable = await runProgram(process.execPath, ['--version'], { uid: NOBODY, gid: NOBODY }).catch(
      () => undefined,
    )
    if (reachable?.status !== 0) return t.skip('the user nobody may not read this folder')
    const finished = await inNamespaces(place, device, { uid: NOBODY })
    const why = forbidden(finished) ?? /.*may not be opened.*/.exec(finished.output)?.[0]
    if (why !== undefined) return t.skip(why)
    assert.match(finished.output, new RegExp(`ready\\n(?:.*\\n)*content\\n${NOBODY}\\n`))
    assert.equal(finished.status, 0, finished.output)
    assert.equal(place.mounts, 0)
  })

  for (const owner of isRoot ? ['a user', 'root'] : ['a user'])
    it(`does not hang when a blocked keeper and its server are killed, as ${owner}`, async (t) => {
      const found = await OrdinaryUser.find()
      if (typeof found === 'string') return t.skip(found)
      using user = found
      using place = new Place()
      for (const path of [place.root, place.path]) user.own(path)
      const script = `
      const { DescriptorKeeper } = await import('${import.meta.resolve('../../../src/fuse/descriptor-keeper.ts')}')
      const command = [process.execPath, '${SERVER}', '--journal', '${place.beside('journal')}', '--sync-ms', '2000']
      const keeper = await DescriptorKeeper.start({ path: '${place.path}', command, quiet: true })
      await keeper.server.serving
      const file = await fs.promises.open('${place.path}/file', 'w')
      await file.write('x')
      file.sync()
      await timers.promises.setTimeout(500)
      fs.writeSync(1, 'waiting')
      keeper.server.kill()
      process.kill(process.pid, 'SIGKILL')`
      const node = [process.execPath, '-e', script] as const
      const [program = '', ...args] = owner === 'root' ? node : [...user.through, ...inOwnNamespaces(node)]
      const keeper = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
      const exited = once(keeper, 'exit').then(([, signal]) => signal)
      await Promise.race([exited, once(keeper.stdout, 'data')])
      const end = await Promise.race([exited, sleep(10_000, 'hangs', { ref: false })])
      // Root can release it.
      for (const thread of end === 'hangs' ? readdirSync(`/proc/${keeper.pid}/task`) : [])
        await runProgram('nsenter', ['--target', thread, '--mount', 'umount', '-cif', place.path])
      assert.equal(end, 'SIGKILL')
    })

  it('is necessary for ordinary users: without it, a one-line message says what to do', {
    skip: isRoot ? false : 'we are not root',
  }, async (t) => {
    using place = new Place()
    chmodSync(place.root, 0o755)
    const finished = await runProgram(process.execPath, [SERVER, place.path], { uid: NOBODY, gid: NOBODY }).catch(
      () => undefined,
    )
    if (finished === undefined || /EACCES|Cannot find module/.test(finished.output))
      return t.skip('the user nobody may not read this folder')
    assert.equal(finished.status, 1)
    assert.match(finished.output, /^.*--device \/dev\/fuse --cap-add SYS_ADMIN.*\n$/)
  })

  it('needs the program `unshare`', async (t) => {
    if (!(await hasProgram('unshare'))) t.skip('`unshare` of util-linux is not installed')
  })
})
