/** Mutants of DSQL's commit path, which `sim/dsql` must detect. A run stops at the first seed that fails. */
import type { Mutant } from './mutant.ts'

const runner = { kind: 'seeds', scenario: 'dsql', from: 1, seeds: 1000 } as const
const adjudication = { file: 'src/dsql/adjudicator/adjudication.ts', runner }
const server = { file: 'src/dsql/adjudicator/adjudicator-server.ts', runner }

export const DSQL_MUTANTS: readonly Mutant[] = [
  {
    ...adjudication,
    name: 'shared keys ignored',
    rule: 'A write conflicts with an earlier commit that shares the key.',
    find: ' || isShared(key)',
    replace: '',
  },
  {
    ...adjudication,
    name: 'repeated request checked again',
    rule: 'A repeated request gets its first verdict.',
    find: 'if (earlier !== undefined) return',
    replace: 'if (earlier === -1) return',
  },
  {
    ...adjudication,
    name: 'forgotten entries ignored',
    rule: 'A snapshot before the horizon is refused.',
    find: 'if (snapshot < state.horizon) return',
    replace: 'if (snapshot < 0) return',
  },
  {
    ...adjudication,
    name: 'answer before the write',
    rule: 'A verdict is sent when its entry is durable.',
    find: 'until: state.accepted',
    replace: 'until: 0',
  },
  {
    name: 'repeated request refused as expired',
    rule: 'A refusal is only reported if no attempt can have been accepted.',
    file: 'src/dsql/adjudicator/adjudicator-client.ts',
    find: 'question.sendCount > 1',
    replace: 'question.sendCount < 0',
    runner,
  },
  {
    ...server,
    name: 'lease without end',
    rule: 'A fenced adjudicator gives out no snapshot.',
    find: 'this.#confirmedAtMs = startMs',
    replace: 'this.#confirmedAtMs = startMs + 60_000',
  },
  {
    ...server,
    name: 'trimmed ahead of the base',
    rule: 'The journal keeps what the base has not applied durably.',
    find: ', ...this.#basePositions.values()',
    replace: '',
  },
  {
    ...server,
    name: 'failure forgotten by the successor',
    rule: 'A new adjudicator refuses commits while the journal ends with a failure.',
    find: 'last.at(-1)?.failures ?? []',
    replace: '[]',
  },
  {
    name: 'own and other entries in one batch',
    rule: 'Only a prepared transaction is applied by COMMIT PREPARED.',
    file: 'src/dsql/processor/apply-order.ts',
    find: ' || state.prepared.has(entry.id) !== isOwn',
    replace: '',
    runner,
  },
]
