/** The endurance run (README.md). It is in no tier, as it takes two hours for each engine. */
import { parseArgs } from 'node:util'
import { SINGLE_FAULTS, singleFault } from './faults/chaos.ts'
import { runScenario, SELECTION_OPTIONS } from './run.ts'
import { smallDiskCluster } from './topologies/small-disk-cluster.ts'
import { availability } from './workloads/endurance/availability.ts'
import { halfLoad } from './workloads/endurance/half-load.ts'

const { values } = parseArgs({
  options: {
    ...SELECTION_OPTIONS,
    engine: { type: 'string', default: 'postgres' },
    minutes: { type: 'string', default: '120' },
    'fault-minutes': { type: 'string', default: '10' },
    rows: { type: 'string', default: '400000' },
    kinds: { type: 'string', default: Object.keys(SINGLE_FAULTS).join() },
  },
})

function positive(name: 'minutes' | 'fault-minutes' | 'rows'): number {
  const value = Number(values[name])
  if (!Number.isFinite(value) || value <= 0) throw new Error(`--${name} must be a positive number`)
  return value
}

const { fault, workload, ...options } = values
const { engine } = options
if (engine !== 'postgres' && engine !== 'mysql') throw new Error('--engine must be postgres or mysql')
const [runMs, faultEveryMs] = [positive('minutes') * 60_000, positive('fault-minutes') * 60_000]
if (faultEveryMs > runMs) throw new Error('--fault-minutes must not exceed --minutes')
const kinds = options.kinds.split(',').map(singleFault)

runScenario(
  `endurance of ${engine}`,
  {
    topology: () => smallDiskCluster(engine),
    // They finish in this order, so the load has ended before the restore.
    workloads: { halfLoad: halfLoad({ runMs, faultEveryMs, rows: positive('rows') }), availability },
    faults: Array.from({ length: Math.round(runMs / faultEveryMs) }, (_, i) => kinds[i % kinds.length]!),
  },
  { fault, workload, otherArguments: Object.entries(options).map(([name, value]) => `--${name}=${value}`) },
)
