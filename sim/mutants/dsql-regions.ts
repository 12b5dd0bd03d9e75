/** Mutants of the replication of DSQL's journal between regions. A run stops at the first seed that fails. */
import type { Mutant } from './mutant.ts'

const runner = { kind: 'seeds', scenario: 'dsql-regions', from: 1, seeds: 1000 } as const
const file = 'src/dsql/regions/replication.ts'

export const DSQL_REGIONS_MUTANTS: readonly Mutant[] = [
  {
    name: 'vote for a shorter journal',
    rule: 'A leader has all acknowledged entries.',
    file,
    find: ' && asked.end >= state.end',
    replace: '',
    runner,
  },
  {
    name: 'leadership confirmed by an old answer',
    rule: 'A region that is cut off answers nothing from its own data.',
    file,
    find: ' && answer.round >= awaitedRound',
    replace: '',
    runner,
  },
  {
    name: 'entries of a deposed leader kept',
    rule: "A follower deletes the entries that differ from its leader's.",
    file,
    find: ', end: commonEnd(state.history, state.end, history)',
    replace: '',
    runner,
  },
  {
    name: 'witness keeps the lead',
    rule: 'A witness that has won an election hands over to a region with an endpoint.',
    file,
    find: 'return campaign(state, false)',
    replace: 'return only(state)',
    runner,
  },
]
