/** Mutants that waste a slow link. The first one requests log as `747564c3` did. */
import type { Mutant } from './mutant.ts'

export const SLOW_LINK_MUTANTS: readonly Mutant[] = [
  {
    name: 'large requests with a fixed timeout',
    rule: 'A node asks for as much as the link can carry, and uses late responses.',
    file: 'src/storage/context/peer-calls.ts',
    find: 'const bytes = peer.window.reserve(transfer.bytesWanted, transfer.isExact === true, this.#now())',
    replace: `const [bytes, lateAtMs] = [transfer.bytesWanted, this.#now() + 500]
      const error = new VolumeError('TimedOut', 'late')
      next = { ...next, done: (answer) => transfer.done(this.#now() > lateAtMs ? { error } : answer) }`,
    runner: { kind: 'seeds', scenario: 'slow-links', from: 1, seeds: 1 },
  },
  {
    name: 'frames sent again without a marker',
    rule: 'The writer sends frames again only when they are lost.',
    file: 'src/volume/writing/replica-group.ts',
    find: 'check?.isAnswered === true',
    replace: 'check !== undefined',
    runner: { kind: 'test', file: 'src/volume/writing/replica-group.test.ts' },
  },
  {
    name: 'fixed timeout of reads',
    rule: 'A request waits while its node is sending.',
    file: 'src/volume/nodes/node-client.ts',
    find: 'timeoutMs !== undefined || answeredSentAtMs',
    replace: 'true || answeredSentAtMs',
    runner: { kind: 'test', file: 'src/volume/nodes/node-client.test.ts' },
  },
]
