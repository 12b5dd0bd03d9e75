/** Mutants of the repair of damaged blocks. */
import type { Mutant } from './mutant.ts'

type Change = Pick<Mutant, 'name' | 'rule' | 'find' | 'replace'>

const of =
  (file: string, test: string) =>
  (change: Change): Mutant => ({
    ...change,
    file: `src/storage/${file}`,
    runner: { kind: 'test', file: test },
  })

const column = of('layers/column.ts', 'src/storage/layers/column.test.ts')
const history = of('layers/history.ts', 'src/storage/layers/column.test.ts')
const source = of('repair/column-source.ts', 'test/integration/storage/history.test.ts')
const repair = of('repair/column-repair.ts', 'test/integration/storage/history.test.ts')
const detaching = of('repair/detached-source.ts', 'test/integration/storage/history.test.ts')
const copy = of('repair/layer-copy.ts', 'test/integration/storage/damage.test.ts')
const segment = of('segment/segment.ts', 'test/integration/storage/damage.test.ts')
const repairs = of('repair/repairs.ts', 'test/integration/storage/damage.test.ts')
const work = of('writing/background-work.ts', 'test/integration/storage/damage.test.ts')
const damage = of('layers/layer-damage.ts', 'test/integration/storage/damage.test.ts')

export const DAMAGE_MUTANTS: readonly Mutant[] = [
  column({
    name: 'column not checked for gaps',
    rule: 'A delta is applied to exactly the version it was made against.',
    find: 'if (below === 0 || applies === below) return',
    replace: 'if (below >= 0) return',
  }),
  column({
    name: 'column hides newer versions',
    rule: 'A column replaces only versions up to the end of the layers.',
    find: 'if (old.some((ref) => ref.hi > upTo)) return undefined',
    replace: '',
  }),
  history({
    name: 'history without memtables',
    rule: 'A history has everything up to the LSN that was asked for, wherever it is.',
    find: 'of memtables.toReversed()) {',
    replace: 'of memtables.slice(0, 0)) {',
  }),
  history({
    name: 'history without range trims',
    rule: 'A history has everything up to the LSN that was asked for, wherever it is.',
    find: 'trims.filter((trim) => trim.lsn <= upTo)',
    replace: 'trims.filter((trim) => trim.lsn <= 0)',
  }),
  source({
    name: 'history of a copy that is behind',
    rule: 'Only a copy that is complete up to an LSN can provide the history up to it.',
    find: 'if (segment.scl < upTo)',
    replace: 'if (segment.scl < 0)',
  }),
  source({
    name: 'history collected too far',
    rule: 'History that a peer has merged with newer records cannot replace older versions.',
    find: 'if (layers.collectedTo > upTo &&',
    replace: 'if (layers.collectedTo < 0 &&',
  }),
  source({
    name: 'history continued after a collection',
    rule: 'All pages of a history come from the same state of the layers.',
    find: 'if (after > 0 && basis !== basisOf(segment, from))',
    replace: 'if (after < 0 && basis !== basisOf(segment, from))',
  }),
  repair({
    name: 'column without the grant of its source',
    rule: 'A collected LSN is refused.',
    find: 'segment.volume.adoptGrant(answer.grant)',
    replace: '',
  }),
  repair({
    name: 'whole copy instead of detaching',
    rule: 'A detached and an attached copy of a branch can repair each other.',
    find: 'if (mayHelp && this.#canDetach())',
    replace: 'if (false)',
  }),
  detaching({
    name: 'source with an ancestor not retried',
    rule: 'A detached copy gets its blocks from an attached one as soon as that is detached as well.',
    find: "peers.call(address, 'materialise', { volume: volume.state.volume, group }, () => {})",
    replace: '',
  }),
  copy({
    name: 'damage not reported to the source',
    rule: 'A node that receives damaged layers reports the damage to their source, which then repairs it.',
    find: "this.#node.peers.call(address, 'verify', { volume: volume.state.volume, group, layer: ref.id }, () => {})",
    replace: 'void address',
  }),
  segment({
    name: 'damaged blocks reported as flushed',
    rule: 'A tail keeps the log while a full copy has damaged blocks.',
    find: 'flushed: this.isWhole ? this.#flushed : ZERO_LSN',
    replace: 'flushed: this.#flushed',
  }),
  repairs({
    name: 'damage found during a repair ignored',
    rule: 'Damage is repaired as long as every block is intact on one full copy.',
    find: `    if (segment.damage.isEmpty || this.#copies.has(segment) || this.#columns.has(segment)) return
`,
    replace: `    if (segment.damage.isEmpty || this.#copies.has(segment) || this.#node.counters.columnsRepaired > 0) return
`,
  }),
  work({
    name: 'scrub restarted too early',
    rule: 'Scrubs find damage that is never read, for any amount of data.',
    find: 'this.#scrubNextMs && this.#scrub === undefined && this.#scrubQueue.length === 0',
    replace: 'this.#scrubNextMs',
  }),
  damage({
    name: 'damage of a file limited to one block',
    rule: 'A damaged index or file affects every block of the layer.',
    find: 'visible.map(({ fromBlock, toBlock }) => ({ from: fromBlock, to: toBlock }))',
    replace: 'visible.map(({ fromBlock }) => ({ from: fromBlock, to: fromBlock + 1 }))',
  }),
]
