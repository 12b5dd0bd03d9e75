import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { POLL_IN, POLL_OUT, PollSet } from '../system/epoll.ts'
import { EAGAIN, errno, libc, NativeBytes } from '../system/libc.ts'
import {
  acceptFrom,
  connectTo,
  dial,
  formatAddress,
  listenAs,
  listenAt,
  parseAddress,
  receiveInto,
  sendFrom,
  WOULD_BLOCK,
} from './socket.ts'

const root = mkdtempSync(join(tmpdir(), 'borealis-socket-'))
after(() => rmSync(root, { recursive: true }))

describe('addresses', () => {
  it('consist of an IP address and a port', () => {
    assert.deepEqual(parseAddress('10.0.0.1:80'), { host: '10.0.0.1', port: 80 })
    assert.deepEqual(parseAddress('[fe80::1]:65535'), { host: 'fe80::1', port: 65_535 })
    assert.equal(formatAddress(parseAddress('[::1]:7')), '[::1]:7')
  })

  for (const text of [
    '',
    ':1',
    '1.2.3.4',
    '1.2.3.4:',
    '1.2.3.4:65536',
    '1.2.3.4:-1',
    'name:1',
    '::1:1',
    '[1.2.3.4]:1',
    '1.2.3:1',
  ]) {
    it(`do not include "${text}"`, () => {
      assert.throws(() => parseAddress(text), { code: 'InvalidAddress' })
    })
  }
})

/** Waits for one event on one descriptor. */
function waitFor(fd: number, events: number): void {
  const set = new PollSet<null>()
  set.add(null, fd, events)
  assert.equal(set.wait(2000), 1)
  set.close()
}

describe('sockets without an event loop', () => {
  // 108 bytes are what the kernel takes.
  for (const folder of ['short', join('x'.repeat(100), 'y'.repeat(100))]) {
    it(`connect clients to the address of a node, in a folder with ${folder.length} characters`, () => {
      const sockets = join(root, folder)
      const { fd: listener, address, path } = listenAs(sockets, { host: '127.0.0.1', port: 0 })
      assert.notEqual(address.port, 0)
      assert.equal(statSync(sockets).mode & 0o777, 0o700)
      assert.equal(statSync(path).mode & 0o777, 0o600)
      assert.equal(acceptFrom(listener), -1)
      assert.equal(errno(), EAGAIN)
      const near = dial(sockets, formatAddress(address))
      waitFor(listener, POLL_IN)
      const far = acceptFrom(listener)
      const [out, into] = [new NativeBytes(100), new NativeBytes(100)]
      out.bytes.set([0, 0, 7, 8, 9])
      assert.equal(receiveInto(far, into, 100n), WOULD_BLOCK)
      assert.equal(sendFrom(near, out, 2, 5), 3)
      waitFor(far, POLL_IN)
      assert.equal(receiveInto(far, into, 100n), 3)
      assert.deepEqual([...into.bytes.subarray(0, 3)], [7, 8, 9])
      libc.close(near)
      waitFor(far, POLL_IN)
      assert.equal(receiveInto(far, into, 100n), 0)
      libc.close(far)
      libc.close(listener)
      assert.throws(() => dial(sockets, formatAddress(address)), /ECONNREFUSED/)
    })
  }

  it('have one listener each, which can be replaced after its end', () => {
    const path = join(root, 'one')
    assert.throws(() => connectTo(path), /ENOENT/)
    const first = listenAt(path)
    assert.throws(() => listenAt(path), /EADDRINUSE/)
    libc.close(first)
    assert(existsSync(path))
    const second = listenAt(path)
    libc.close(connectTo(path))
    libc.close(second)
  })

  it('are only created in a folder that no other user can access', () => {
    const open = join(root, 'open')
    mkdirSync(open)
    chmodSync(open, 0o755)
    assert.throws(() => listenAs(open, { host: '127.0.0.1', port: 0 }), { code: 'Forbidden' })
    const file = join(root, 'file')
    writeFileSync(file, '')
    assert.throws(() => listenAs(file, { host: '127.0.0.1', port: 0 }))
  })

  it('are only found by valid addresses', () => {
    for (const address of ['../one', 'one', '127.0.0.1:1/../one', ''])
      assert.throws(() => dial(root, address), { code: 'InvalidAddress' })
  })

  it('can be polled in any number, and removed in any order', () => {
    const set = new PollSet<number>()
    const fds = Array.from({ length: 200 }, () => libc.eventfd(0, 0))
    fds.forEach((fd, i) => {
      assert.equal(set.add(i, fd, i === 150 ? POLL_OUT : POLL_IN), i)
    })
    assert.equal(set.wait(0), 1)
    assert.equal(set.eventsOf(150), POLL_OUT)
    assert.equal(set.remove(3), 199)
    assert.equal(set.owners[3], 199)
    assert.equal(set.remove(198), undefined)
    set.watch(3, POLL_OUT)
    assert.equal(set.wait(0), 2)
    assert.equal(set.eventsOf(3), POLL_OUT)
    set.remove(3)
    assert.equal(set.wait(0), 1, 'what is removed is not told')
    for (const fd of fds) libc.close(fd)
    set.close()
  })

  it('are all reported after several waits if more are ready than one wait returns', () => {
    const set = new PollSet<number>()
    const fds = Array.from({ length: 200 }, () => libc.eventfd(1, 0))
    for (const [i, fd] of fds.entries()) set.add(i, fd, POLL_IN)
    const told = new Set<number>()
    for (let waits = 0; waits < 20; waits++) {
      set.wait(0)
      for (const i of fds.keys()) if (set.eventsOf(i) !== 0) told.add(i)
    }
    assert.equal(told.size, 200)
    for (const fd of fds) libc.close(fd)
    set.close()
  })
})
