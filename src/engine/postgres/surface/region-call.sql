/**
 * The function with which the functions of AWS's extensions call the region (`../extensions/aws`). It writes a request to the instance's
 * mailbox (`aurora-requests.ts`) and waits for the answer, as long as the region shows that it works on the request.
 *
 * - The request is reported to the region until it is answered, for a day at most.
 * - The region has 10 s to begin, as it reads requests every second. 30 s are several times the interval of its heartbeats.
 * - Base64 passes all characters through COPY, which escapes some.
 */
CREATE OR REPLACE FUNCTION pg_catalog.borealis_call(id uuid, service text, arguments jsonb) RETURNS jsonb LANGUAGE plpgsql VOLATILE SECURITY DEFINER {{definerSettings}} AS $borealis$
DECLARE
  folder text := regexp_replace(current_setting('config_file'), '[^/]*$', '');
  file text := folder || 'requests/' || id;
  request jsonb := jsonb_build_object('id', id,
    'untilMs', floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint + 86400000,
    'call', jsonb_build_object('service', service,
      'arguments', translate(encode(convert_to(arguments::text, 'UTF8'), 'base64'), E'\n', '')));
  started timestamptz := clock_timestamp();
  worked timestamptz;
  answer jsonb;
BEGIN
  EXECUTE format('COPY (SELECT %L) TO %L', request, file || '.request');
  LOOP
    PERFORM pg_sleep(least(0.5, 0.02 + extract(epoch FROM clock_timestamp() - started) / 10));
    answer := pg_read_file(file || '.answer', 0, 65536, true);
    IF answer IS NOT NULL THEN
      IF answer ->> 'problem' IS NULL THEN RETURN (answer ->> 'result')::jsonb; END IF;
      RAISE EXCEPTION '%', answer ->> 'problem' USING ERRCODE = 'external_routine_exception';
    END IF;
    IF clock_timestamp() > started + interval '10 s' THEN
      SELECT modification INTO worked FROM pg_stat_file(folder || '{{transferFolder}}/' || id || '.working', true);
      IF worked IS NULL OR clock_timestamp() > worked + interval '30 s' THEN
        RAISE EXCEPTION 'the region does not answer' USING ERRCODE = 'external_routine_exception';
      END IF;
    END IF;
  END LOOP;
END$borealis$;
COMMENT ON FUNCTION pg_catalog.borealis_call IS 'Requests something outside of the database from the region';
