/**
 * The function with which the functions of AWS's extensions call the region (`../aws`). It writes a request to the instance's
 * mailbox (`aurora-requests.ts`) and waits for the answer, as long as the region shows that it works on the request.
 */

import { TRANSFER_FOLDER } from '../../interface/sql-request.ts'
import type { AuroraFunction } from './aurora-functions.ts'
import { DEFINER_SETTINGS } from './definer-settings.ts'

/** The region reads requests every second. */
const BEGIN_SECONDS_MAX = 10
/** Several times the interval of the region's heartbeats. */
const SILENT_SECONDS_MAX = 30
/** The request is reported to the region until it is answered, and for this time at most. */
const DAY_MS = 86_400_000

export const REGION_CALL: AuroraFunction = {
  name: 'borealis_call',
  parameters: '(id uuid, service text, arguments jsonb)',
  returns: 'jsonb',
  kind: `LANGUAGE plpgsql VOLATILE SECURITY DEFINER ${DEFINER_SETTINGS}`,
  // Base64 passes all characters through COPY, which escapes some.
  body: `
DECLARE
  folder text := regexp_replace(current_setting('config_file'), '[^/]*$', '');
  file text := folder || 'requests/' || id;
  request jsonb := jsonb_build_object('id', id,
    'untilMs', floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint + ${DAY_MS},
    'call', jsonb_build_object('service', service,
      'arguments', translate(encode(convert_to(arguments::text, 'UTF8'), 'base64'), E'\\n', '')));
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
    IF clock_timestamp() > started + interval '${BEGIN_SECONDS_MAX} s' THEN
      SELECT modification INTO worked FROM pg_stat_file(folder || '${TRANSFER_FOLDER}/' || id || '.working', true);
      IF worked IS NULL OR clock_timestamp() > worked + interval '${SILENT_SECONDS_MAX} s' THEN
        RAISE EXCEPTION 'the region does not answer' USING ERRCODE = 'external_routine_exception';
      END IF;
    END IF;
  END LOOP;
END`,
  description: 'Requests something outside of the database from the region',
}
