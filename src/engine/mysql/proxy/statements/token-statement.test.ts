import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseTokenStatement } from './token-statement.ts'

const changed = (statement: string): string | undefined => parseTokenStatement(statement)?.('IDENTIFIED BY x')

describe('accounts with AWSAuthenticationPlugin', () => {
  it('get another authentication, and keep everything else', () => {
    for (const [statement, expected] of [
      ["CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'", 'CREATE USER jane IDENTIFIED BY x'],
      [
        "/* a */ create user if not exists 'a'@'%' identified with 'AWSAuthenticationPlugin' by 'RDS' REQUIRE SSL, b IDENTIFIED WITH AWSAuthenticationPlugin;",
        "/* a */ create user if not exists 'a'@'%' IDENTIFIED BY x REQUIRE SSL, b IDENTIFIED BY x;",
      ],
      ["ALTER USER b IDENTIFIED WITH `awsauthenticationplugin` AS 'RDS'", 'ALTER USER b IDENTIFIED BY x'],
    ] as const)
      assert.equal(changed(statement), expected)
  })

  it('are not found in other statements and texts', () => {
    for (const statement of [
      "SELECT 'CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin'",
      "CREATE USER jane IDENTIFIED BY 'x' COMMENT 'IDENTIFIED WITH AWSAuthenticationPlugin'",
      "CREATE TABLE t (a int COMMENT 'IDENTIFIED WITH AWSAuthenticationPlugin')",
    ])
      assert.equal(changed(statement), undefined, statement)
  })
})
