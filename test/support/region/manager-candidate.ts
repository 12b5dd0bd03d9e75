/** A manager for tests: `HOME MACHINE LEASE_MS`. It decides on one number after the other, and prints each as its effect. */

import { writeSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as pause } from 'node:timers/promises'
import { homeAt } from '../../../src/host/home/home.ts'
import { openEtcd } from '../../../src/host/peers/open-etcd.ts'
import { ControlReplica } from '../../../src/region/managers/control-replica.ts'
import { Leadership } from '../../../src/region/managers/leadership.ts'
import { leaseOf } from './manager-state.ts'

const [root = '', machine = '', leaseMs] = process.argv.slice(2)
const home = homeAt(root)
const report = (line: object) => writeSync(1, `${JSON.stringify(line)}\n`)

async function decide(leadership: Leadership): Promise<never> {
  const replica = await ControlReplica.restore(leadership, home)
  using database = new DatabaseSync(home.control)
  replica.follow(database)
  try {
    for (;;) {
      const decided = database.prepare('INSERT INTO decision (term) VALUES (?) RETURNING *').get(leadership.term)
      await replica.barrier()
      report({ effect: decided })
      await pause(20)
    }
  } finally {
    await replica.close()
  }
}

// It does not exit when it has lost the lease, so that only the barrier prevents effects.
for (;;) {
  const leadership = await Leadership.acquire({
    ...{ etcd: openEtcd(home), machine, timeouts: leaseOf(Number(leaseMs)) },
    onWaiting: (waiting) => report({ waiting }),
    onLost: (lost) => report({ lost }),
  })
  await decide(leadership).catch((error: unknown) => {
    leadership.abandon(String(error))
  })
}
