import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DEFAULT_QUOTING } from '../../wire/lexer.ts'
import { FindingList } from '../catalog/findings.ts'
import { StatementEditor } from '../catalog/statement-editor.ts'
import { rewriteDefiner, rewriteStorage } from './definition-rewrite.ts'

function rewritten(sql: string): string {
  const editor = new StatementEditor(sql, DEFAULT_QUOTING, 80033)
  rewriteStorage(editor, 'db', new FindingList())
  rewriteDefiner(editor, 'admin', new FindingList())
  return editor.bytes.toString().replace(/ +/g, ' ').trim()
}

const CHANGED = {
  "CREATE TABLE t (a INT) /*!50100 TABLESPACE `x` */ ENGINE=MyISAM DATA DIRECTORY='/d' /*!100100 NEW */":
    'CREATE TABLE t (a INT) ENGINE=InnoDB',
  'CREATE TABLE t (a INT) PARTITION BY KEY (a) (PARTITION directory ENGINE = Aria)':
    'CREATE TABLE t (a INT) PARTITION BY KEY (a) (PARTITION directory ENGINE = InnoDB)',
  "CREATE DATABASE d /*!80016 DEFAULT ENCRYPTION='Y' */": 'CREATE DATABASE d',
  'CREATE OR REPLACE VIEW v AS SELECT 1': 'CREATE OR REPLACE DEFINER=`admin`@`%` VIEW v AS SELECT 1',
  'CREATE DEFINER=CURRENT_USER() EVENT e': 'CREATE DEFINER=`admin`@`%` EVENT e',
  "/*!50003 CREATE*/ /*!50017 DEFINER='rdsadmin'@localhost*/ TRIGGER t": 'CREATE DEFINER=`admin`@`%` TRIGGER t',
}

const UNCHANGED = [
  "CREATE TABLE t (engine INT, a INT CHECK (compression = 1)) COMMENT='ENGINE=MyISAM'",
  "CREATE TABLE t AS SELECT (1) FROM u WHERE engine = 'MyISAM'",
  'CREATE DEFINER=`app`@`%` PROCEDURE p() CREATE TEMPORARY TABLE t (a INT) ENGINE=MEMORY',
  "UPDATE t SET definer = 'rdsadmin', note = '/*!99999 x */'",
  'ALTER TABLE event ADD a INT',
]

describe('the definitions of another server', () => {
  it('replaces storage options and definers', () =>
    assert.deepEqual(Object.keys(CHANGED).map(rewritten), Object.values(CHANGED)))
  it('keeps names, strings and bodies', () => assert.deepEqual(UNCHANGED.map(rewritten), UNCHANGED))
})
