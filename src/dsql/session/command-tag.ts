/** The tags with which PostgreSQL completes DDL. The endpoint needs them, because DDL does not run on the client's backend. */
import type { Node, ObjectType } from 'libpg-query'
import { visitNodes } from '../rules/syntax-tree.ts'

const OBJECT_WORDS: Partial<Record<ObjectType, string>> = {
  OBJECT_TABCONSTRAINT: 'TABLE',
  OBJECT_DOMCONSTRAINT: 'DOMAIN',
  OBJECT_STATISTIC_EXT: 'STATISTICS',
}

const FIXED_TAGS: Readonly<Record<string, string>> = {
  CreateSchemaStmt: 'CREATE SCHEMA',
  CreateStmt: 'CREATE TABLE',
  IndexStmt: 'CREATE INDEX',
  ViewStmt: 'CREATE VIEW',
  CreateSeqStmt: 'CREATE SEQUENCE',
  AlterSeqStmt: 'ALTER SEQUENCE',
  CreateDomainStmt: 'CREATE DOMAIN',
  AlterDomainStmt: 'ALTER DOMAIN',
  CreateTrigStmt: 'CREATE TRIGGER',
  CreateStatsStmt: 'CREATE STATISTICS',
  AlterStatsStmt: 'ALTER STATISTICS',
  VacuumStmt: 'ANALYZE',
  CommentStmt: 'COMMENT',
  CreateRoleStmt: 'CREATE ROLE',
  AlterRoleStmt: 'ALTER ROLE',
  AlterRoleSetStmt: 'ALTER ROLE',
  DropRoleStmt: 'DROP ROLE',
  AlterDefaultPrivilegesStmt: 'ALTER DEFAULT PRIVILEGES',
}

const wordOf = (type: ObjectType = 'OBJECT_TABLE'): string => OBJECT_WORDS[type] ?? type.slice('OBJECT_'.length)

export function commandTag(tree: Node): string {
  let tag = FIXED_TAGS[Object.keys(tree)[0]!] ?? ''
  const use = (text: string): void => {
    tag ||= text
  }
  visitNodes(tree, {
    CreateFunctionStmt: ({ is_procedure }) => use(is_procedure ? 'CREATE PROCEDURE' : 'CREATE FUNCTION'),
    AlterFunctionStmt: ({ objtype }) => use(`ALTER ${wordOf(objtype)}`),
    AlterTableStmt: ({ objtype }) => use(`ALTER ${wordOf(objtype)}`),
    AlterObjectSchemaStmt: ({ objectType }) => use(`ALTER ${wordOf(objectType)}`),
    AlterOwnerStmt: ({ objectType }) => use(`ALTER ${wordOf(objectType)}`),
    RenameStmt: ({ renameType, relationType }) =>
      use(`ALTER ${wordOf(renameType === 'OBJECT_COLUMN' ? relationType : renameType)}`),
    DropStmt: ({ removeType }) => use(`DROP ${wordOf(removeType)}`),
    GrantStmt: ({ is_grant }) => use(is_grant ? 'GRANT' : 'REVOKE'),
    GrantRoleStmt: ({ is_grant }) => use(is_grant ? 'GRANT ROLE' : 'REVOKE ROLE'),
  })
  return tag
}
