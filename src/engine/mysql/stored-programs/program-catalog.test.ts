import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DEFAULT_QUOTING } from '../wire/lexer.ts'
import type { Definition } from './definitions.ts'
import { ProgramCatalog } from './program-catalog.ts'
import { directEffects, EFFECT } from './program-effects.ts'
import { codeOf, referencesIn } from './references.ts'

const define = (type: Definition['type'], name: string, body: string): Definition => ({
  type,
  schema: 'app',
  name,
  body,
})
const DEFINITIONS = [
  define('procedure', 'ping', 'CALL pong'),
  define('procedure', 'pong', 'BEGIN CALL ping(); DELETE FROM t; END'),
  define('trigger', 't', 'DO `2fa`()'),
  define('function', '2FA', 'RETURN @secret_name := 1'),
  define('view', 'v', 'select 1 from `app`.`t`'),
]
const effectsOf = (catalog: ProgramCatalog, sql: string) =>
  catalog.effectsOf(catalog.mayHave(sql, ~0) ? referencesIn(codeOf(sql, DEFAULT_QUOTING), 'app') : new Set())

describe('the effects of stored programs', () => {
  it('follow calls, triggers and views, and pin if only the summary has them', async () => {
    const whole = await ProgramCatalog.of(DEFINITIONS)
    const partial = await ProgramCatalog.of(DEFINITIONS.slice(0, 1), whole.summary)
    assert.doesNotMatch(whole.summary, /secret_name|ping/)
    for (const sql of [
      'call/**/ping',
      'DO /*!50000app.2fa*/ ()',
      'UPDATE`v`SET a = 1',
      'INSERT "app"."t"() VALUES ()',
    ]) {
      assert.deepEqual(effectsOf(whole, sql).variables, ['secret_name'], sql)
      assert.ok(effectsOf(partial, sql).flags & EFFECT.pins, sql)
    }
    for (const sql of ['SELECT ping, 2fa FROM t, v FOR UPDATE', `DO '${'2fa() '.repeat(50_000)}'`])
      for (const catalog of [whole, partial]) assert.equal(effectsOf(catalog, sql).flags, 0, sql.slice(0, 50))
  })

  it('include each way to assign a variable, and no read of one', () => {
    for (const body of [
      'SET @a=1',
      "SET x = 1, @'A' := 2",
      'SELECT 1, 2 INTO x, @`a`',
      'SELECT 1 INTO@a',
      'CALL p(@a)',
      'GET DIAGNOSTICS @a = NUMBER',
    ])
      assert.deepEqual(directEffects(body, true).variables, ['a'], body)
    for (const body of [
      'SET NEW.x = @a',
      'INSERT INTO log VALUES (@a)',
      'SET @@time_zone = 1',
      'IF @a = 1 OR @b = 2 THEN DO 0; END IF',
    ])
      assert.deepEqual(directEffects(body, true).variables, [], body)
  })
})
