/** A cluster pauses and resumes in a region with three hosts (docs/use/pausing.md). */
import assert from 'node:assert/strict'
import { eventually } from '../../support/hosts/outside-machine.ts'
import { WriterSessions } from '../../support/hosts/writer-sessions.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

const LIMITS = { connectMsMax: 60_000, answerMsMax: 60_000 }
const ROWS = 'SELECT id FROM entries ORDER BY id'

export const pausing: HostsWorkload = (topology) => {
  const [own, other] = topology.hosts
  let sessions: WriterSessions
  const pause = () => eventually('it pauses', () => other.borealis('cluster', 'pause', 'nap'))
  return {
    checks: {
      async 'stays awake for a session from another host, whose address it knows'() {
        await own.borealis('cluster', 'create', 'nap', '--min-capacity', '0', '--zone', 'a')
        sessions = await WriterSessions.of(other, LIMITS, 'nap')
        await eventually('the table', () =>
          sessions.query(other, 'CREATE TABLE IF NOT EXISTS entries AS SELECT 1 AS id'),
        )
        const session = await sessions.open(other)
        const named = new RegExp(`"postgres" from ${other.machine.address} on nap-1`)
        await assert.rejects(other.borealis('cluster', 'pause', 'nap'), named)
        session.close()
      },
      async 'resumes for a client on another host, and sees its address'() {
        await pause()
        assert.deepEqual(own.home.processes('/instances/nap-'), [])
        const isSeen = `SELECT (inet_client_addr() = '${other.machine.address}')::int AS id FROM entries`
        assert.deepEqual(await sessions.query(other, isSeen), [1])
        await pause()
      },
    },
    async across(inject) {
      // Without a manager, nothing resumes.
      if ((await inject()).lost === undefined) return
      assert.deepEqual(await eventually('a client connects', () => sessions.query(other, ROWS)), [1])
      await pause()
      assert.deepEqual(await sessions.query(other, ROWS), [1])
    },
  }
}
