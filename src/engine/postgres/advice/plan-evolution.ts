/** Finds unapproved plans on a writer, times them on a clone with `evolve_plan_baselines`, and stores the results on the writer. */

import pg from 'pg'
import { type AdvisorAddress, type PlanEvolution, RUN_MS_MAX } from '../../interface/database-advisor.ts'
import type { PlanTimes, PlanTrial, UnapprovedPlan } from '../../interface/plan-evolution.ts'
import { becomeMember, beginWithExtension, withExtension } from '../plans/extension-session.ts'
import { HIDE_STATEMENTS, type Query, withSession } from '../sql/session.ts'
import { ANSWER_MS_MAX, DATABASES } from './table-bloat.ts'
import { ISOLATE, trialFailure } from './trial-isolation.ts'

/** Other clusters wait while these are tried. */
const PLANS_MAX = 10
/** A comparison runs both plans three times. */
const COMPARISON_MS_MAX = 6 * RUN_MS_MAX
/** Smaller gains could be noise. */
const SPEEDUP_MIN = 1.2
const SAVED_MS_MIN = 0.1

const HAS_EXTENSION = `SELECT FROM pg_extension WHERE extname = 'apg_plan_mgmt'`
const FINGERPRINT = `md5(ROW(p.hints, s.hints)::text)`
/** A preferred plan or a user's hints would override an approval. */
const CANDIDATES = `apg_plan_mgmt.plans p JOIN borealis_hints.hints s ON s.query_id = p.sql_hash AND s.captured_at IS NOT NULL
  WHERE p.status = 'Unapproved' AND p.enabled AND p.is_reproducible AND NOT p.has_side_effects
    AND NOT EXISTS (SELECT FROM apg_plan_mgmt.plans q WHERE q.sql_hash = p.sql_hash AND q.status = 'Preferred' AND q.enabled)`
const DUE = `SELECT current_database() AS database, p.sql_hash AS "sqlHash", p.plan_hash AS "planHash",
    ${FINGERPRINT} AS fingerprint, coalesce(date_part('epoch', p.last_verified), 0) AS "triedSeconds"
  FROM ${CANDIDATES} AND (p.last_verified IS NULL OR p.last_verified <= now() - $1 * interval '1 ms')
  ORDER BY "triedSeconds", p.plan_created LIMIT ${PLANS_MAX}`
const THE_PLAN = 'p.sql_hash = $1 AND p.plan_hash = $2'

const MEASURED = `SELECT planning_time_ms AS "planningMs", execution_time_ms AS "executionMs",
    total_time_benefit_ms AS "totalBenefitMs", execution_time_benefit_ms AS "executionBenefitMs"
  FROM apg_plan_mgmt.plans p WHERE ${THE_PLAN} AND last_verified = now()`

const STORE = `UPDATE apg_plan_mgmt.plans p SET status = $3, last_verified = now(),
  planning_time_ms = $4, execution_time_ms = $5, total_time_benefit_ms = $6, execution_time_benefit_ms = $7 WHERE ${THE_PLAN}`
/** The fastest approved plan is enforced, and times that were measured with earlier data must not win. */
const CLEAR_OTHER_TIMES = `UPDATE apg_plan_mgmt.plans SET planning_time_ms = NULL, execution_time_ms = NULL
  WHERE sql_hash = $1 AND plan_hash <> $2 AND status = 'Approved'`
const WAS_APPROVED = `SELECT FROM apg_plan_mgmt.plans p WHERE ${THE_PLAN} AND status = 'Approved' AND execution_time_ms = $3`

const QUERY_CANCELED = '57014'
const TOO_SLOW = `the comparison takes more than ${COMPARISON_MS_MAX / 1000} s`

async function list({ runFolder: folder, port }: AdvisorAddress, retryAfterMs: number): Promise<UnapprovedPlan[]> {
  const due: (UnapprovedPlan & { readonly triedSeconds: number })[] = []
  for (const { datname } of await withSession({ folder, port }, ANSWER_MS_MAX, (query) => query(DATABASES)))
    await withSession({ folder, port, database: String(datname) }, ANSWER_MS_MAX, async (query) => {
      if ((await query(HAS_EXTENSION)).length === 0) return
      await beginWithExtension(query)
      due.push(...((await query(DUE, [retryAfterMs])) as unknown as typeof due))
    })
  due.sort((a, b) => a.triedSeconds - b.triedSeconds)
  return due.slice(0, PLANS_MAX).map(({ triedSeconds: _, ...plan }) => plan)
}

/** @returns false if the plan, or the enforced plan of its statement, has changed since it was listed */
async function lockCandidate(query: Query, { sqlHash, planHash, fingerprint }: UnapprovedPlan): Promise<boolean> {
  const lock = `SELECT FROM ${CANDIDATES} AND ${THE_PLAN} AND ${FINGERPRINT} = $3 FOR UPDATE`
  return (await query(lock, [sqlHash, planHash, fingerprint])).length > 0
}

/** Never commits, so each trial finds the clone as it was. */
async function compare(query: Query, plan: UnapprovedPlan): Promise<PlanTrial> {
  const key = [plan.sqlHash, plan.planHash]
  await query(`${HIDE_STATEMENTS}; SET log_min_messages = panic`)
  await beginWithExtension(query)
  if (!(await lockCandidate(query, plan))) return { is: 'skipped', reason: 'the plans of its statement have changed' }
  await query(ISOLATE)
  await becomeMember(query, COMPARISON_MS_MAX)
  const [result] = await query('SELECT apg_plan_mgmt.evolve_plan_baselines($1, $2, $3) AS slower', [
    ...key,
    SPEEDUP_MIN,
  ])
  const [times] = (await query(MEASURED, key)) as unknown as PlanTimes[]
  if (times === undefined) return { is: 'skipped', reason: 'hints cannot reproduce it' }
  return { is: result?.slower === 0 && times.totalBenefitMs >= SAVED_MS_MIN ? 'faster' : 'not-faster', times }
}

async function measure({ runFolder: folder, port }: AdvisorAddress, plan: UnapprovedPlan): Promise<PlanTrial> {
  const place = { folder, port, database: plan.database }
  return withSession(place, COMPARISON_MS_MAX + ANSWER_MS_MAX, (query) =>
    // Failures count as trials, or one statement could keep all others from their turn.
    compare(query, plan).catch((error: unknown): PlanTrial => {
      if (!(error instanceof pg.DatabaseError)) return { is: 'skipped', reason: 'its session on the clone has failed' }
      return { is: 'skipped', reason: error.code === QUERY_CANCELED ? TOO_SLOW : trialFailure(error) }
    }),
  )
}

function record({ runFolder: folder, port }: AdvisorAddress, plan: UnapprovedPlan, trial: PlanTrial): Promise<boolean> {
  const key = [plan.sqlHash, plan.planHash]
  const isFaster = trial.is === 'faster'
  const times: Partial<PlanTimes> = trial.is === 'skipped' ? {} : trial.times
  const values = [times.planningMs, times.executionMs, times.totalBenefitMs, times.executionBenefitMs]
  return withExtension({ folder, port, database: plan.database }, async (query) => {
    // A retried request gets the same response.
    if (!(await lockCandidate(query, plan)))
      return isFaster && (await query(WAS_APPROVED, [...key, times.executionMs])).length > 0
    await query(STORE, [...key, isFaster ? 'Approved' : 'Unapproved', ...values])
    if (!isFaster) return false
    await query(CLEAR_OTHER_TIMES, key)
    await query('SELECT apg_plan_mgmt.borealis_choose($1::bigint)', [plan.sqlHash])
    return true
  })
}

export const PLAN_EVOLUTION: PlanEvolution = { list, measure, record }
