/** The records of member accounts: all accounts of a region but the first one. They have a table in the control plane's database. */
import type { DatabaseSync } from 'node:sqlite'
import { hasTable, statement } from '../../system/files/sqlite-statements.ts'

export interface MemberAccount {
  /** Twelve digits. */
  readonly id: string
  readonly name: string
  readonly createdMs: number
}

export const createMemberTable = (database: DatabaseSync): void =>
  database.exec(
    'CREATE TABLE IF NOT EXISTS member_account (id TEXT PRIMARY KEY, name TEXT NOT NULL UNIQUE, created_ms INTEGER NOT NULL) STRICT, WITHOUT ROWID',
  )

/** Oldest first. A home that only earlier versions have used has no table. */
export function memberAccounts(database: DatabaseSync): MemberAccount[] {
  if (!hasTable(database, 'member_account')) return []
  return statement(database, 'SELECT id, name, created_ms FROM member_account ORDER BY created_ms, id')
    .all()
    .map(({ id, name, created_ms }) => ({ id: String(id), name: String(name), createdMs: Number(created_ms) }))
}

export const addMemberAccount = (database: DatabaseSync, { id, name, createdMs }: MemberAccount): unknown =>
  database.prepare('INSERT INTO member_account VALUES (?, ?, ?)').run(id, name, createdMs)

export const removeMemberAccount = (database: DatabaseSync, id: string): unknown =>
  database.prepare('DELETE FROM member_account WHERE id = ?').run(id)

/** @param given the id, or the name in any case */
export const findMember = (members: readonly MemberAccount[], given: string): MemberAccount | undefined =>
  members.find(({ id, name }) => id === given || name.toLowerCase() === given.toLowerCase())
