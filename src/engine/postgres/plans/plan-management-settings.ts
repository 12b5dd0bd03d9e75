/** Settings for query plan management. This module loads quickly, as every command imports it. */

/** Aurora's parameter. */
export const ENABLE_PLAN_MANAGEMENT = 'rds.enable_plan_management'
/** Libraries that must be loaded when the server starts. */
export const LIBRARIES = ['pg_hint_plan', 'auto_explain']

/** Earlier versions of `pg_hint_plan` do not identify statements by their query identifiers. */
export const PLAN_MANAGEMENT_SINCE = 17

/** @param values of parameter groups @returns the engine's settings */
export function planManagementSettings(values: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  if (values.get(ENABLE_PLAN_MANAGEMENT) !== '1') return {}
  const others = (values.get('shared_preload_libraries') ?? '').split(',').map((name) => name.trim())
  const libraries = new Set([...others.filter((name) => name !== ''), ...LIBRARIES])
  return { shared_preload_libraries: [...libraries].join(','), compute_query_id: 'on' }
}
