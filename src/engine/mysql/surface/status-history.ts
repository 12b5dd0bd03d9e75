/**
 * RDS's Global Status History: snapshots of the server's status variables in `mysql.rds_global_status_history`, on request or at an
 * interval. Events take them on the writer.
 */
import { REFUSE_IF_READ_ONLY, type Routine, signal } from './service-procedures.ts'

const HISTORY = 'mysql.rds_global_status_history'
const COLLECT = 'rds_collect_global_status_history'
const ROTATE = 'rds_rotate_global_status_history'

export const HISTORY_TABLES: readonly string[] = [
  `CREATE TABLE IF NOT EXISTS ${HISTORY} (
    collection_end DATETIME NOT NULL, collection_start DATETIME, variable_name VARCHAR(64) NOT NULL,
    variable_value VARCHAR(1024) NOT NULL, variable_delta BIGINT, PRIMARY KEY (collection_end, variable_name))`,
  `CREATE EVENT IF NOT EXISTS mysql.rds_gsh_collector ON SCHEDULE EVERY 5 MINUTE DISABLE DO CALL mysql.${COLLECT}()`,
  `CREATE EVENT IF NOT EXISTS mysql.rds_gsh_rotation ON SCHEDULE EVERY 7 DAY DISABLE DO CALL mysql.${ROTATE}()`,
]

const procedure = (name: string, body: string, parameters = ''): Routine => ({
  kind: 'PROCEDURE',
  name,
  parameters,
  body: `BEGIN ${REFUSE_IF_READ_ONLY} BEGIN ${body} END; END`,
})

/** @param unit of the interval that users set */
const schedule = (event: string, unit: string): readonly Routine[] => [
  procedure(`rds_enable_${event}`, `ALTER EVENT mysql.rds_${event} ENABLE;`),
  procedure(`rds_disable_${event}`, `ALTER EVENT mysql.rds_${event} DISABLE;`),
  procedure(
    `rds_set_${event}`,
    `IF IFNULL(intervalPeriod, 0) < 1 THEN ${signal('intervalPeriod must be at least 1.')} END IF;
    ALTER EVENT mysql.rds_${event} ON SCHEDULE EVERY intervalPeriod ${unit} ENABLE;`,
    'IN intervalPeriod INT',
  ),
]

export const HISTORY_PROCEDURES: readonly Routine[] = [
  // A second snapshot within a second is ignored.
  procedure(
    COLLECT,
    `DECLARE before_this DATETIME;
    SELECT MAX(collection_end) INTO before_this FROM ${HISTORY};
    INSERT IGNORE INTO ${HISTORY}
      SELECT NOW(), before_this, now.variable_name, now.variable_value,
        IF(now.variable_value REGEXP '^[0-9]+$' AND earlier.variable_value REGEXP '^[0-9]+$',
          CAST(now.variable_value AS SIGNED) - CAST(earlier.variable_value AS SIGNED), NULL)
      FROM performance_schema.global_status now LEFT JOIN ${HISTORY} earlier
        ON earlier.collection_end = before_this AND earlier.variable_name = now.variable_name;
    COMMIT;`,
  ),
  procedure(
    ROTATE,
    `DROP TABLE IF EXISTS ${HISTORY}_next, ${HISTORY}_old;
    CREATE TABLE ${HISTORY}_next LIKE ${HISTORY};
    RENAME TABLE ${HISTORY} TO ${HISTORY}_old, ${HISTORY}_next TO ${HISTORY};`,
  ),
  ...schedule('gsh_collector', 'MINUTE'),
  ...schedule('gsh_rotation', 'DAY'),
]
