/** Refuses to create the extension `apg_plan_mgmt` where it would not work. */
DO $borealis$
BEGIN
  IF NOT pg_catalog.string_to_array(pg_catalog.replace(pg_catalog.current_setting('shared_preload_libraries'), ' ', ''), ',')
      OPERATOR(pg_catalog.@>) ARRAY[{{libraries}}] THEN
    RAISE EXCEPTION 'query plan management is not enabled' USING ERRCODE = 'object_not_in_prerequisite_state',
      HINT = 'Set {{parameter}} = 1 in the DB cluster parameter group, and reboot the instances.';
  END IF;
  IF pg_catalog.to_regclass('borealis_hints.hints') IS NULL THEN
    RAISE EXCEPTION 'the extension pg_hint_plan is too old' USING ERRCODE = 'object_not_in_prerequisite_state',
      HINT = 'Drop it, and create it again.';
  END IF;
END
$borealis$;
