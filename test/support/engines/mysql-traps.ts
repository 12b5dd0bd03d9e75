/** A MySQL database with everything that a plain dump and replication get wrong, and a load for it. */

import type { Connection } from 'mysql2/promise'
import { Ledger, sessionOf } from '../../robustness/ledger.ts'

/** Has privileges on `shop_main` only by a wildcard. */
export const APP_LOGIN = { name: 'app', password: 'app-Passw0rd' }

/** Adds rows with extreme values, for the copy and again for replication. */
export const INSERT_ODD_VALUES = String.raw`
  SET SESSION sql_mode = '';
  INSERT INTO shop_main.odd_values (f, d, n, u, bits, e, s, y, day, moment, span, latin, wide, bytes, doc, place) VALUES
    (1.2345678, -1.7976931348623157e308, 12345678901234567890.0123456789, 18446744073709551615, 0x5c27, '1', 'a,b', 0,
      '0000-00-00', '2021-10-31 02:30:00.123456', '-838:59:59', _latin1 0xe481, '😀', 0x00275c0d0a1aff22,
      JSON_OBJECT('price', 1.50, 'whole', 1e0, 'text', '😀 \\ 1.0', 'big', 9007199254740993), POINT(1.5, 2)),
    (16777215, -1.2345678901234567e-5, 0, 0, 0, 'invalid', '', 2155, '2020-02-00', NULL, '0:0', 'DEFINER=x ENGINE=MyISAM;', '', '',
      'null', NULL);
  INSERT INTO shop_main.odd_values (f) VALUES (-0e0);
  SET SESSION sql_mode = DEFAULT`

/** The tables of `writeLedger`. Each entry has a row in `audit`, by a trigger, and one in `keyless`. */
export const LEDGER_SCHEMA = `
  CREATE DATABASE shop_main;
  USE shop_main;
  CREATE TABLE ledger (id INT PRIMARY KEY);
  CREATE TABLE audit (id INT AUTO_INCREMENT PRIMARY KEY, entry INT, FOREIGN KEY (entry) REFERENCES ledger (id));
  CREATE TABLE keyless (entry INT, weight FLOAT);
  CREATE TRIGGER z_audits AFTER INSERT ON ledger FOR EACH ROW BEGIN INSERT INTO audit (entry) VALUES (NEW.id); END;
  CREATE TRIGGER a_second AFTER INSERT ON ledger FOR EACH ROW BEGIN SET @last = NEW.id; END;
  CREATE TABLE odd_values (id INT AUTO_INCREMENT PRIMARY KEY, f FLOAT, d DOUBLE, n DECIMAL(30, 10), u BIGINT UNSIGNED, bits BIT(16),
    e ENUM('2', '1'), s SET('a', 'b'), y YEAR, day DATE, moment TIMESTAMP(6) NULL, span TIME, latin VARCHAR(30) CHARSET latin1,
    wide TEXT CHARSET utf16, bytes LONGBLOB, doc JSON, place GEOMETRY, twice DOUBLE AS (f * 2) STORED,
    created DATETIME DEFAULT CURRENT_TIMESTAMP, old CHAR(3) CHARSET utf8 DEFAULT 'ä');
  ${INSERT_ODD_VALUES}`

/** Statements for `root` of MySQL 5.7 or later, which becomes the definer. The events write nothing while a test runs. */
export const MYSQL_TRAPS = `
  ${LEDGER_SCHEMA};
  CREATE TABLE legacy (id INT AUTO_INCREMENT PRIMARY KEY, engine CHAR(10)) ENGINE=MyISAM ROW_FORMAT=FIXED;
  INSERT INTO legacy (engine) VALUES ('MyISAM');
  CREATE TABLE counters (id INT AUTO_INCREMENT PRIMARY KEY) AUTO_INCREMENT=1000 PARTITION BY HASH (id) PARTITIONS 2;
  INSERT INTO counters VALUES (1);
  UPDATE counters SET id = 0;
  CREATE FUNCTION doubled(n INT) RETURNS INT DETERMINISTIC RETURN n * 2;
  CREATE PROCEDURE greet() BEGIN /* a; comment */ SELECT 'grüß; dich' AS greeting; END;
  CREATE VIEW totals AS SELECT COUNT(*) AS entries FROM ledger;
  CREATE VIEW doubled_totals AS SELECT doubled(entries) AS entries FROM totals;
  CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 DAY DO DELETE FROM legacy;
  CREATE EVENT retired ON SCHEDULE EVERY 1 SECOND DISABLE DO DELETE FROM legacy;
  CREATE DATABASE \`Größe 1\` CHARSET utf8mb4;
  CREATE TABLE \`Größe 1\`.\`a\`\`b; c\` (\`rank\` VARCHAR(10) PRIMARY KEY) CHARSET utf8mb4;
  INSERT INTO \`Größe 1\`.\`a\`\`b; c\` VALUES ('😀');
  CREATE USER ${APP_LOGIN.name} IDENTIFIED BY '${APP_LOGIN.password}';
  GRANT SELECT, INSERT, UPDATE, EXECUTE ON \`shop\\_%\`.* TO ${APP_LOGIN.name};
  CREATE USER dba IDENTIFIED BY 'dba-Passw0rd';
  GRANT ALL ON *.* TO dba WITH GRANT OPTION;
  CREATE USER analyst IDENTIFIED BY 'analyst-Passw0rd';
  GRANT SELECT (id, entry) ON audit TO analyst;
  GRANT EXECUTE ON PROCEDURE greet TO analyst;
  CREATE TABLE mysql.rds_heartbeat2 (id INT PRIMARY KEY, value BIGINT)`

/** The additions for MySQL 8.0 and later. */
export const MYSQL_8_TRAPS = `
  CREATE ROLE reporting;
  GRANT SELECT ON shop_main.totals TO reporting;
  GRANT reporting TO analyst;
  SET DEFAULT ROLE reporting TO analyst;
  CREATE TABLE shop_main.modern (id INT CHECK (id > 0), hidden INT INVISIBLE, token CHAR(36) DEFAULT (UUID()), KEY ((id + 1)));
  INSERT INTO shop_main.modern (id, hidden) VALUES (1, 2)`

/** RDS logs its heartbeat as a statement, whatever `binlog_format` is. */
export const RDS_HEARTBEAT = `SET SESSION binlog_format = STATEMENT;
  INSERT INTO mysql.rds_heartbeat2 VALUES (1, 1) ON DUPLICATE KEY UPDATE value = value + 1`

/** Starts two clients, whose transactions write their tables in both orders. */
export function writeLedger(connect: () => Promise<Connection>): Ledger {
  const insert = (id: number): string[] => {
    const inserts = [`ledger VALUES (${id})`, `keyless VALUES (${id}, ${id} / 7e0)`].map(
      (each) => `INSERT shop_main.${each}`,
    )
    return ['BEGIN', ...(id % 2 ? inserts : inserts.reverse()), 'COMMIT']
  }
  const open = (connection: Connection) =>
    sessionOf(
      (sql) => connection.query(sql).then(() => []),
      () => connection.destroy(),
    )
  return new Ledger(() => connect().then(open), { table: 'shop_main.ledger', insert, pauseMs: 30 }).run(2)
}
