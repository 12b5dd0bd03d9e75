import assert from 'node:assert/strict'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { openLog } from '../../ipc/child.ts'
import { createHome, type Home, homeAt, logFile } from './home.ts'
import { removeLog, rotateLogs } from './log-rotation.ts'

const FILES = { bytesMax: 10, keptMax: 3 }

describe('the logs of processes', () => {
  let home: Home
  beforeEach(() => {
    home = homeAt(fs.mkdtempSync(join(tmpdir(), 'borealis-logs-')))
    createHome(home)
  })
  afterEach(() => fs.rmSync(home.root, { recursive: true }))
  const contents = () =>
    Object.fromEntries(fs.readdirSync(home.logs).map((name) => [name, fs.readFileSync(join(home.logs, name), 'utf8')]))

  it('rotate while their descriptors stay open, and are deleted together', async () => {
    const log = openLog(logFile(home, 'demo-1'))
    for (const line of ['the first line', 'the second line', 'short', 'longer', 'the last but one', 'end']) {
      fs.writeSync(log, `${line}\n`)
      assert.equal((await rotateLogs(home, FILES)).size, 0)
    }
    fs.closeSync(log)
    assert.deepEqual(contents(), {
      'demo-1.log': 'end\n',
      'demo-1.log.1': 'the last but one\n',
      'demo-1.log.2': 'short\nlonger\n',
      'demo-1.log.3': 'the second line\n',
    })
    assert.equal(fs.statSync(join(home.logs, 'demo-1.log.1')).mode & 0o777, 0o600)
    removeLog(home, 'demo-1')
    assert.deepEqual(contents(), {})
  })

  it('keep the lines that are written while they are copied', async () => {
    const log = openLog(logFile(home, 'agent'))
    let written = ''
    let isRotating = true
    const write = (): void => {
      const line = `line at ${written.length}\n`
      fs.writeSync(log, line)
      written += line
      if (isRotating) setImmediate(write)
    }
    write()
    await rotateLogs(home, { bytesMax: 10, keptMax: 10_000 })
    isRotating = false
    await new Promise(setImmediate)
    fs.closeSync(log)
    assert.equal(`${contents()['agent.log.1']}${contents()['agent.log']}`, written)
  })

  it('keep only the end of a huge file, and leave the log of API calls alone', async () => {
    const text = `${'a'.repeat(100)}${'b'.repeat(30)}`
    for (const name of ['etcd', 'api-calls']) fs.writeFileSync(logFile(home, name), text)
    await rotateLogs(home, FILES)
    assert.deepEqual(contents(), { 'api-calls.log': text, 'etcd.log': '', 'etcd.log.1': 'b'.repeat(30) })
  })

  it('stay as they are when the disk is full', async () => {
    const path = logFile(home, 'agent')
    fs.writeFileSync(path, 'a long line\n')
    fs.writeFileSync(`${path}.1`, 'earlier\n')
    fs.symlinkSync('/dev/full', `${path}.new`)
    assert.match(`${(await rotateLogs(home, FILES)).get(path)}`, /ENOSPC/)
    assert.deepEqual(contents(), { 'agent.log': 'a long line\n', 'agent.log.1': 'earlier\n' })
  })
})
