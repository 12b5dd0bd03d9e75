import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { engineOwners, readerOwners } from './engine-owners.ts'

const ROOT = { uid: 0, gid: 0 }
const CLUSTER = { uid: 2_010_000_123, gid: 2_010_000_124 }
const USER = { uid: 1000, gid: 100 }

describe('owners of files in a volume', () => {
  it('are root and the engine, with the ids of this machine', () => {
    const { uid, gid } = engineOwners(CLUSTER, ROOT)
    assert.deepEqual([uid.toKernel(0), gid.toKernel(0)], [0, 0])
    assert.deepEqual([uid.toKernel(65_525), gid.toKernel(65_525)], [CLUSTER.uid, CLUSTER.gid])
    assert.deepEqual([uid.toStored(0), gid.toStored(0)], [0, 0])
    assert.deepEqual([uid.toStored(CLUSTER.uid), gid.toStored(CLUSTER.gid)], [65_525, 65_525])
  })

  it('are the current user if it is not root, whatever owner is stored', () => {
    const { uid, gid } = engineOwners(undefined, USER)
    for (const stored of [0, 65_525, 1001]) assert.deepEqual([uid.toKernel(stored), gid.toKernel(stored)], [1000, 100])
    assert.deepEqual([uid.toStored(1000), gid.toStored(100)], [65_525, 65_525])
  })

  it('are translated to the engine for files from the home of an ordinary user', () => {
    assert.equal(engineOwners(CLUSTER, ROOT).uid.toKernel(1000), CLUSTER.uid)
  })

  it('are the current user in a mount without an engine, until files are given to another user', () => {
    const { uid } = readerOwners(ROOT)
    assert.equal(uid.toKernel(65_525), 0)
    assert.equal(uid.toKernel(uid.toStored(0)), 0)
    assert.equal(uid.toKernel(uid.toStored(1000)), 1000)
    assert.equal(readerOwners(USER).uid.toKernel(readerOwners(USER).uid.toStored(1000)), 1000)
  })
})
