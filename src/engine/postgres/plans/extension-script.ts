/** Scripts of the extensions for query plan management. */
import { readSql } from '../../../system/files/sql-file.ts'
import { DEFINER_SETTINGS } from '../sql/definer-settings.ts'
import { REQUIRE_MEMBERSHIP } from '../sql/extension-scripts.ts'
import { CAPTURE_MARK, MARK_VALUES } from './captured-plan.ts'
import { ENABLE_PLAN_MANAGEMENT, LIBRARIES } from './plan-management-settings.ts'
import { USE_HINT_TABLE } from './unused-hint-tables.ts'

const FOLDER = import.meta.dirname
const definerSettings = { sql: DEFINER_SETTINGS }

/** The script of `apg_plan_mgmt`. */
export const planManagementScript = (): string =>
  [
    REQUIRE_MEMBERSHIP.trimEnd(),
    readSql(FOLDER, 'preconditions.sql', {
      libraries: { sql: LIBRARIES.map((name) => `'${name}'`).join(', ') },
      parameter: ENABLE_PLAN_MANAGEMENT,
    }),
    readSql(FOLDER, 'plan-tables.sql'),
    readSql(FOLDER, 'plan-functions.sql', { definerSettings }),
    USE_HINT_TABLE.trimEnd(),
  ].join('\n')

/** The statements that are added to the script of `pg_hint_plan`. */
export const hintViewScript = (): string =>
  `${readSql(FOLDER, 'hint-view.sql', { definerSettings, captureMark: CAPTURE_MARK, ...MARK_VALUES })}\n`
