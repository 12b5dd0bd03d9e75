import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FixedPortRecord } from '../../records/clusters/fixed-port-records.ts'
import { FIXED_PORTS_MAX } from '../../records/quotas.ts'
import { canonicalName, type PortSurroundings, portProblem } from './port-rules.ts'

const SET: FixedPortRecord = {
  ...{ port: 5440, bind: 'host', healthPort: 8008 },
  ...{ cluster: 'id-1', target: { type: 'writer' }, names: [] },
}
const AROUND: PortSurroundings = {
  ports: [SET],
  clusterPorts: new Map([[5432, 'demo']]),
  machines: [{ name: 'host-2', port: 7400 }],
  domain: 'rds.borealis.internal',
}
const problemOf = (change: Partial<FixedPortRecord>, around: Partial<PortSurroundings> = {}) =>
  portProblem({ ...SET, port: 5441, ...change }, { ...AROUND, ...around }) ?? 'none'

describe('a fixed port', () => {
  it('may share a health port, change its options, and be the port of clusters at other addresses', () => {
    for (const change of [{}, { port: 5440, bind: 'all' }, { port: 5432 }, { bind: 'all', healthPort: null }] as const)
      assert.equal(problemOf(change), 'none')
  })

  it('takes no port that has another purpose', () => {
    for (const [change, problem] of [
      [{ port: 5440, cluster: 'id-2' }, /another endpoint/],
      [{ port: 5440, target: { type: 'reader' } }, /another endpoint/],
      [{ port: 8008, healthPort: null }, /health port of port 5440/],
      [{ healthPort: 5440 }, /is a fixed port/],
      [{ healthPort: 5441 }, /must be another port/],
      [{ bind: 'all' }, /same health port with --bind host/],
      [{ port: 7402 }, /host-2 needs port 7402/],
      [{ bind: 'all', healthPort: 5432 }, /cluster demo uses port 5432/],
    ] as const)
      assert.match(problemOf(change), problem)
    assert.match(problemOf({}, { machines: [] }), /single host/)
  })

  it('has limits', () => {
    const ports = Array.from({ length: FIXED_PORTS_MAX }, (_, i) => ({ ...SET, port: 10_000 + i }))
    assert.match(problemOf({}, { ports }), /at most 500/)
    assert.equal(problemOf({ port: 10_000 }, { ports }), 'none')
    assert.match(problemOf({ names: [...'abcdefghi'] }), /at most 8/)
  })

  it('has valid names, which the region does not use', () => {
    const check = (name: string) => problemOf({ names: [canonicalName(name)] })
    for (const name of [' DB.Example.com. ', 'db', 'db.corp.internal', '10.0.0.9', 'FD00:0::1'])
      assert.equal(check(name), 'none', name)
    for (const name of ['', '*.example.com', 'a b', 'a\nb', 'db:5440', '10.0.0.256', 'fe80::1%eth0', 'a'.repeat(64)])
      assert.match(check(name), /must be a DNS name/, name)
    const own = ['a.cluster-x.local-1.RDS.borealis.internal.', 'vol-1.replication.internal', '127.21.0.1']
    for (const name of [...own, '0:0:0:0:0:0:0:1', '::ffff:7f15:1']) assert.match(check(name), /region uses/, name)
  })
})
