/** Mutants of `src/protocol`. */
import type { Mutant } from './mutant.ts'

type Change = Pick<Mutant, 'name' | 'rule' | 'find' | 'replace'>

const of =
  (file: string, test: string) =>
  (change: Change): Mutant => ({
    ...change,
    file: `src/protocol/${file}`,
    runner: { kind: 'test', file: `src/protocol/${test}` },
  })

const group = of('group.ts', 'group.test.ts')
const quorum = of('quorum.ts', 'group.test.ts')
const record = of('record.ts', 'record.test.ts')
const delta = of('delta.ts', 'record.test.ts')
const sequences = of('sequence-encoding.ts', 'compression.test.ts')
const chain = of('chain.ts', 'chain.test.ts')
const durability = of('durability.ts', 'durability.test.ts')
const recovery = of('recovery.ts', 'recovery.test.ts')
const truncation = of('truncation.ts', 'recovery.test.ts')

export const PROTOCOL_MUTANTS: readonly Mutant[] = [
  group({
    name: 'write quorum of three',
    rule: 'A write is durable on four of six copies, or on all full ones.',
    find: 'writeCopies: 4',
    replace: 'writeCopies: 3',
  }),
  group({
    name: 'write quorum of one in three',
    rule: 'With three copies, a write is durable on two.',
    find: 'writeCopies: 2',
    replace: 'writeCopies: 1',
  }),
  group({
    name: 'one full copy is a write quorum',
    rule: 'A write is durable on four of six copies, or on all full ones.',
    find: 'allOf(full.map(member))',
    replace: 'anyOf(full.map(member))',
  }),
  group({
    name: 'write quorum of one set only',
    rule: 'During a membership change, a write must be durable in the current and the next members.',
    find: 'allOf(config.sets.map(',
    replace: 'anyOf(config.sets.map(',
  }),
  group({
    name: 'read quorum equals write quorum',
    rule: 'A read quorum is the dual of the write quorum.',
    find: 'return dual(writeQuorum(isShrinking ? withoutChange(config) : config))',
    replace: 'return writeQuorum(config)',
  }),
  group({
    name: 'read quorum of fewer copies before they have everything',
    rule: 'A read quorum has all records that were acknowledged before a membership change.',
    find: 'isShrinking ? withoutChange(config) : config',
    replace: 'config',
  }),
  group({
    name: 'same epoch after a membership change',
    rule: 'Every configuration of a group has a different epoch.',
    find: 'return { group: config.group, epoch: config.epoch + 1, members, sets: [members.map((_, index) => index)] }',
    replace: 'return { group: config.group, epoch: config.epoch, members, sets: [members.map((_, index) => index)] }',
  }),
  group({
    name: 'completed change restores the current members',
    rule: 'A completed membership change leaves the next members.',
    find: "direction === 'forward' ?",
    replace: "direction === 'back' ?",
  }),
  group({
    name: 'concurrent membership changes',
    rule: 'A group has at most one pending membership change.',
    find: `if (isJoint(config))
    throw`,
    replace: `if (config.sets.length > 2)
    throw`,
  }),
  quorum({
    name: 'quorum with one member less',
    rule: '"At least k of n" requires k.',
    find: 'return count >= quorum.atLeast',
    replace: 'return count >= quorum.atLeast - 1',
  }),
  quorum({
    name: 'read quorum with one member less',
    rule: 'Every read quorum intersects every write quorum.',
    find: 'quorum.of.length - quorum.atLeast + 1',
    replace: 'quorum.of.length - quorum.atLeast',
  }),
  quorum({
    name: 'quorum LSN too high',
    rule: 'The quorum LSN of "at least k" is the k-th highest SCL.',
    find: 'highest[needed - 1] as number',
    replace: 'highest[Math.max(0, needed - 2)] as number',
  }),
  record({
    name: 'checksum not verified',
    rule: 'A record that does not match its checksum is refused.',
    find: 'if (crc32(bytes.subarray(offset + 4, end)) !== view.getUint32(offset, true)) {',
    replace: 'if (payloadLength < 0) {',
  }),
  record({
    name: 'checksum without the payload',
    rule: 'The checksum of a record includes its payload.',
    find: 'view.setUint32(offset, crc32(into.subarray(offset + 4, end)), true)',
    replace: 'view.setUint32(offset, crc32(into.subarray(offset + 4, offset + RECORD_HEADER_BYTES)), true)',
  }),
  delta({
    name: 'last word of a granule not compared',
    rule: 'A delta contains every granule that differs.',
    find: '((a[w + 3] as number) ^ (b[w + 3] as number))) ===',
    replace: '0) ===',
  }),
  delta({
    name: 'delta applied at the wrong position',
    rule: 'A delta is applied at the position where it was calculated.',
    find: 'block.set(payload.subarray(from, to), first * GRANULE_BYTES)',
    replace: 'block.set(payload.subarray(from, to), Math.max(0, first - 1) * GRANULE_BYTES)',
  }),
  {
    name: 'moves applied in place',
    rule: 'A delta with moves copies from the previous version, not from bytes that it has already replaced.',
    file: 'src/protocol/moves.ts',
    find: 'const NEW_AT = 2 * PAYLOAD_BYTES_MAX',
    replace: 'const NEW_AT = OLD_AT',
    runner: { kind: 'seeds', from: 2000, seeds: 20 },
  },
  delta({
    name: 'sparse record keeps old content',
    rule: 'A sparse FULL record starts from zeros.',
    find: `if (record.flags & FLAG_SPARSE) {
        block.fill(0)`,
    replace: 'if (record.flags & FLAG_SPARSE) {',
  }),
  sequences({
    name: 'differences of differences',
    rule: 'Decoding a sequence restores the encoded words.',
    find: 'for (let w = length - 1; w >= STRIDE_WORDS; w--)',
    replace: 'for (let w = STRIDE_WORDS; w < length; w++)',
  }),
  sequences({
    name: 'sequences never detected',
    rule: 'Arithmetic sequences are delta-encoded before compression.',
    find: 'return matches > samples * SEQUENCE_SHARE_MIN',
    replace: 'return matches > samples',
  }),
  chain({
    name: 'gap in the chain ignored',
    rule: 'The SCL is the end of the log without gaps.',
    find: 'if (record.prevGroup !== this.#scl) {',
    replace: 'if (record.prevGroup > this.#scl + 400) {',
  }),
  chain({
    name: 'SCL above a gap',
    rule: 'The SCL is the end of the log without gaps.',
    find: `  get scl(): Lsn {
    return this.#scl`,
    replace: `  get scl(): Lsn {
    return this.#highest`,
  }),
  chain({
    name: 'repeated record accepted',
    rule: 'A repeated record is ignored.',
    find: "if (record.lsn <= this.#scl) return 'known'",
    replace: '',
  }),
  chain({
    name: 'early records not chained',
    rule: 'Early records are chained when the gap is closed.',
    find: 'next = this.#waiting.get(this.#scl)) {',
    replace: 'next = undefined) {',
  }),
  chain({
    name: 'truncated records kept',
    rule: 'A truncation drops early records that it annuls.',
    find: '[...this.#waiting.values()].filter(keeps)',
    replace: '[...this.#waiting.values()]',
  }),
  durability({
    name: 'VDL at any record',
    rule: 'The VDL is a consistency point.',
    find: 'if (range.isCpl) {',
    replace: 'if (range.lsn > 0) {',
  }),
  durability({
    name: 'VCL above a gap in another group',
    rule: 'The VCL is below the first record without a write quorum.',
    find: '< range.lsn) break',
    replace: '< range.lsn) continue',
  }),
  durability({
    name: 'group points above the VDL',
    rule: "A group's point is its last record at or below the VDL.",
    find: `this.#incomplete.push(range)
`,
    replace: `this.#incomplete.push(range)
      this.#points.set(range.group, range.lsn)
`,
  }),
  recovery({
    name: 'recovery ends inside a mini-transaction',
    rule: 'A recovery ends at a consistency point.',
    find: 'if (record.toCpl === 0) vdl = vcl',
    replace: 'vdl = vcl',
  }),
  recovery({
    name: 'recovery needs the end of a record',
    rule: 'A recovery can begin inside a record.',
    find: 'maxLsn(summary.prevVolume, durable)',
    replace: 'summary.prevVolume',
  }),
  recovery({
    name: 'recovery restores annulled records',
    rule: 'Records annulled by one recovery stay annulled.',
    find: ' || isAnnulled(truncations, summary.lsn)',
    replace: '',
  }),
  truncation({
    name: 'only the last truncation counts',
    rule: 'Every truncation counts, as a copy may have missed several.',
    find: 'truncations.find((t) =>',
    replace: 'truncations.slice(-1).find((t) =>',
  }),
  truncation({
    name: 'last LSN of a truncation kept',
    rule: 'A truncation annuls (from, to].',
    find: 'at <= t.to',
    replace: 'at < t.to',
  }),
  truncation({
    name: 'VDL annulled by a truncation',
    rule: 'A truncation annuls (from, to].',
    find: 'at > t.from',
    replace: 'at >= t.from',
  }),
]
