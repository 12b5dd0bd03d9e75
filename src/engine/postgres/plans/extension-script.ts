/** The script of the extension `apg_plan_mgmt` for query plan management. */
import { REQUIRE_MEMBERSHIP } from '../sql/extension-scripts.ts'
import { PLAN_FUNCTIONS } from './plan-functions.ts'
import { ENABLE_PLAN_MANAGEMENT, LIBRARIES } from './plan-management-settings.ts'
import { PLAN_TABLES } from './plan-tables.ts'
import { USE_HINT_TABLE } from './unused-hint-tables.ts'

const CHECKS = `
DO $borealis$
BEGIN
  IF NOT pg_catalog.string_to_array(pg_catalog.replace(pg_catalog.current_setting('shared_preload_libraries'), ' ', ''), ',')
      OPERATOR(pg_catalog.@>) ARRAY['${LIBRARIES.join("', '")}'] THEN
    RAISE EXCEPTION 'query plan management is not enabled' USING ERRCODE = 'object_not_in_prerequisite_state',
      HINT = 'Set ${ENABLE_PLAN_MANAGEMENT} = 1 in the DB cluster parameter group, and reboot the instances.';
  END IF;
  IF pg_catalog.to_regclass('borealis_hints.hints') IS NULL THEN
    RAISE EXCEPTION 'the extension pg_hint_plan is too old' USING ERRCODE = 'object_not_in_prerequisite_state',
      HINT = 'Drop it, and create it again.';
  END IF;
END
$borealis$;
`

export const APG_PLAN_MGMT = [REQUIRE_MEMBERSHIP, CHECKS, PLAN_TABLES, PLAN_FUNCTIONS, USE_HINT_TABLE].join('')
