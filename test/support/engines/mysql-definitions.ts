/** Definitions that MySQL prints with losses, or differently in each version. They are created in the current database. */

export const DEFINITIONS = `
  SET time_zone = '+08:00';
  CREATE TABLE parents (id INT(5) AUTO_INCREMENT PRIMARY KEY, code INT(4) ZEROFILL DEFAULT 7, flag BOOL DEFAULT TRUE,
    name VARCHAR(20) BINARY COMMENT 'it''s\\n', price DECIMAL(5, 2) DEFAULT 1.5, ratio FLOAT(5, 2) DEFAULT 1.1, d DOUBLE DEFAULT 1e20,
    weight FLOAT DEFAULT 1.2345678,
    seen TIMESTAMP(3) DEFAULT NOW(3) ON UPDATE NOW(3), first TIMESTAMP NULL DEFAULT '2020-01-01 08:00:00', y YEAR DEFAULT 2000,
    shapes GEOMETRYCOLLECTION, doc JSON, k VARCHAR(20) AS (doc->>'$.k'), label VARCHAR(40) AS (CONCAT('größe ', name)) STORED,
    unnamed INT AS (IF(name IS NULL AND NOT flag, -1, code MOD 3)), UNIQUE KEY (name(5)) USING BTREE COMMENT 'prefix', KEY (k))
    ROW_FORMAT=COMPRESSED KEY_BLOCK_SIZE=8 STATS_PERSISTENT=0 MAX_ROWS=100 COMMENT='Eltern ä';
  SET time_zone = DEFAULT;
  INSERT INTO parents (name, doc) VALUES ('a', '{"k": "é"}');
  CREATE TABLE children (a INT, b INT, c INT, FOREIGN KEY (a) REFERENCES parents (id) ON DELETE RESTRICT ON UPDATE NO ACTION,
    FOREIGN KEY (b) REFERENCES parents (id) ON DELETE SET NULL, FOREIGN KEY named (c) REFERENCES parents (id),
    kind ENUM('prévue', 'why?') DEFAULT 'why?', place POINT NOT NULL, SPATIAL KEY (place)) CHARSET latin1;
  CREATE TABLE likes (r ENUM('👍', '👎', '?', 'unused🐘') NOT NULL DEFAULT '👎', s SET('👍', 'x') DEFAULT '👍,x',
    icon VARCHAR(4) NOT NULL DEFAULT '👍', wide CHAR(2) CHARSET utf16 DEFAULT '👍', f FLOAT NOT NULL DEFAULT 1.2345678,
    bytes VARBINARY(4) DEFAULT 0xff805c27, padded BINARY(3) DEFAULT 'a', bits BIT(9) DEFAULT 257) COLLATE utf8mb4_bin;
  CREATE TABLE no_likes LIKE likes;
  INSERT INTO likes (r) VALUES (1), (2), (3);
  CREATE TABLE by_year (day DATE, n INT) PARTITION BY RANGE (year( day )) SUBPARTITION BY HASH (n MOD 4) SUBPARTITIONS 2
    (PARTITION old VALUES LESS THAN (2000) COMMENT 'x', PARTITION \`new one\` VALUES LESS THAN MAXVALUE);
  CREATE TABLE by_name (a VARCHAR(3) COLLATE utf8mb4_bin) PARTITION BY LIST COLUMNS (a) (PARTITION p VALUES IN ('👍', 'ä', NULL),
    PARTITION größe VALUES IN ('b'), PARTITION 2020_q1 VALUES IN ('c'), PARTITION _rest VALUES IN ('d'));
  CREATE TABLE by_key (a INT PRIMARY KEY) PARTITION BY LINEAR KEY () PARTITIONS 2;
  CREATE VIEW thumbs AS SELECT COUNT(*) AS n FROM likes WHERE icon = '👍';
  CREATE SQL SECURITY INVOKER VIEW cheap (a, b) AS SELECT id, price FROM parents WHERE price < 5 WITH CHECK OPTION;
  CREATE VIEW conditions AS SELECT p.id, name REGEXP '^a', ISNULL(name), CAST(id AS CHAR), seen + INTERVAL 2 DAY, BINARY name,
    TRIM(BOTH 'x' FROM name), doc->'$.k', CASE WHEN flag THEN TRUE ELSE -2.50 END AS c, WEEK(seen), DATE '2020-01-01', 0x1F, b'101'
    FROM parents p RIGHT JOIN cheap ON a = id WHERE flag AND NOT (price > 2 OR code) AND name NOT LIKE 'x%' AND id NOT IN (5)
    AND NOT EXISTS (SELECT kind FROM children) AND EXISTS (SELECT * FROM likes LIMIT 3) AND id NOT IN (SELECT b FROM children)
    AND id > ALL (SELECT c FROM children) AND id NOT BETWEEN 7 AND 9 AND name <=> 'ä';
  CREATE VIEW grouped AS SELECT kind, GROUP_CONCAT(DISTINCT a ORDER BY b) AS list FROM (SELECT * FROM children) d GROUP BY 1
    HAVING list <> '' UNION ALL (SELECT name, SUM(id) FROM parents JOIN by_year ON n = id GROUP BY name) ORDER BY 2 DESC LIMIT 2, 5;
  CREATE FUNCTION smile(n INT(3)) RETURNS VARCHAR(4) CHARSET utf8mb4 DETERMINISTIC COMMENT 'ä' RETURN '😀';
  CREATE FUNCTION added_parent(n INT) RETURNS INT UNSIGNED DETERMINISTIC BEGIN INSERT INTO parents (id) VALUES (n); RETURN n; END;
  SET NAMES latin1; CREATE PROCEDURE western() COMMENT 'ä' SELECT 'ä'; SET NAMES utf8mb4 COLLATE utf8mb4_general_ci;
  SET sql_mode = 'ANSI,TRADITIONAL';
  CREATE PROCEDURE add_parent(n INT) BEGIN INSERT /*!50000 IGNORE */ INTO "parents" (id) VALUES (n); END;
  CREATE TRIGGER "late" BEFORE INSERT ON children FOR EACH ROW SET NEW.a = NEW.a + 1;
  SET sql_mode = DEFAULT;
  create trigger early before insert on children for each row precedes late set new.a = new.a * 2;
  CREATE EVENT weekly ON SCHEDULE EVERY '7 1' DAY_HOUR STARTS NOW() + INTERVAL 1 DAY ON COMPLETION PRESERVE COMMENT 'x' DO DO 1`

export const MYSQL_8_DEFINITIONS = `
  CREATE TABLE checked (a VARCHAR(9) DEFAULT (CONCAT('👍ä', 'x')), t TEXT DEFAULT ('ä?'), n INT INVISIBLE, doc JSON, p POINT SRID 4326,
    CHECK (a <> 'ä' AND n), CHECK (n > 5) NOT ENFORCED, KEY ((LOWER(a)), n DESC) INVISIBLE, KEY ((CAST(doc->'$.ids' AS UNSIGNED ARRAY))));
  CREATE VIEW ranked AS WITH RECURSIVE c (n) AS (SELECT 1 UNION SELECT n + 1 FROM c WHERE n < 3)
    SELECT n, RANK() OVER (ORDER BY n) AS r, x FROM c, JSON_TABLE('[1]', '$[*]' COLUMNS (x INT PATH '$')) j`
