import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { accountStatementProblem } from './account-statement.ts'

describe('statements about accounts', () => {
  it('cannot create reserved names', () => {
    for (const text of [
      "CREATE USER IF NOT EXISTS app IDENTIFIED BY 'x', 'rdsadmin'@'%'",
      'create role RDS_new@localhost',
      'DO 1; RENAME USER a TO b, c TO `rdsc`',
    ])
      assert.match(accountStatementProblem(text) ?? '', /reserved/, text)
  })

  it("cannot change the service's roles", () => {
    for (const text of [
      "DROP ROLE IF EXISTS app, 'rds_superuser_role'@'%'",
      'DROP USER rdsrepladmin_priv_checks_user@localhost',
      'RENAME USER AWS_LOAD_S3_ACCESS TO other',
      'ALTER USER rds_superuser_role ACCOUNT UNLOCK',
      'REVOKE INSERT ON *.* FROM app, rds_superuser_role',
    ])
      assert.match(accountStatementProblem(text) ?? '', /belongs to the service/, text)
  })

  it('can use these roles, and change other accounts with such names', () => {
    for (const text of [
      "CREATE USER app IDENTIFIED BY 'rds-password' DEFAULT ROLE other, rds_superuser_role",
      'GRANT rds_superuser_role TO app',
      'REVOKE rds_superuser_role, AWS_LOAD_S3_ACCESS FROM app',
      'RENAME USER rds_reports TO reports',
      "ALTER USER rds_reports IDENTIFIED BY 'x'",
      'DROP USER rds_reports',
      "CREATE TABLE rds_notes (a text DEFAULT ('; CREATE USER rds'))",
    ])
      assert.equal(accountStatementProblem(text), undefined, text)
  })
})
