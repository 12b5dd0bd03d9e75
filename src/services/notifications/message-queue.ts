/**
 * The messages that wait for delivery. Each is stored once, and each subscription has a queue of their numbers. The tables are in
 * the control plane's database, so a message is committed together with its cause, and the next manager finds it. Call the
 * functions that change them in a transaction.
 */
import type { DatabaseSync } from 'node:sqlite'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import type { MessageContent } from './message-content.ts'
import type { EncryptedContent } from './message-encryption.ts'

export type MessageBody =
  | { readonly is: 'confirmation' }
  | { readonly is: 'plain'; readonly content: MessageContent }
  | { readonly is: 'encrypted'; readonly content: EncryptedContent }

export interface Message {
  readonly id: string
  readonly atMs: number
  readonly body: MessageBody
}

/** The limit for an account. Managers copy the whole database to etcd, so it must stay small. */
export const BACKLOG_BYTES_MAX = 16 << 20
/** The least that a message counts for, which also limits their number. */
const MESSAGE_BYTES_MIN = 1024
/** The size of a row of a queue, with its index. */
const DELIVERY_BYTES = 128

export function createQueueTables(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS sns_message (
      account TEXT NOT NULL, number INTEGER NOT NULL, id TEXT NOT NULL, bytes INTEGER NOT NULL, record TEXT NOT NULL,
      PRIMARY KEY (account, number)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS sns_message_size ON sns_message (account, bytes);
    CREATE TABLE IF NOT EXISTS sns_delivery (
      account TEXT NOT NULL, subscription TEXT NOT NULL, number INTEGER NOT NULL, PRIMARY KEY (account, subscription, number)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS sns_delivery_by_number ON sns_delivery (account, number);
  `)
}

/** Appends a message to the queues of subscriptions. */
export function enqueue(database: AccountDatabase, message: Message, subscriptions: readonly string[]): void {
  if (subscriptions.length === 0) return
  const number = Number(database.get('SELECT max(number) AS last FROM sns_message WHERE account = :account')?.last) + 1
  const record = JSON.stringify(message)
  const bytes = Math.max(MESSAGE_BYTES_MIN, Buffer.byteLength(record)) + subscriptions.length * DELIVERY_BYTES
  database.run('INSERT INTO sns_message VALUES (:account, ?, ?, ?, ?)', number, message.id, bytes, record)
  for (const id of subscriptions) database.run('INSERT INTO sns_delivery VALUES (:account, ?, ?)', id, number)
}

/** A message's place in the queues. Numbers are used again, and ids are not. */
export interface QueueEntry {
  readonly number: number
  readonly id: string
}

/** Lists the first entries of a queue, oldest first. */
export const queueEntries = (database: AccountDatabase, subscription: string, count: number): QueueEntry[] =>
  database
    .all(
      `SELECT number, (SELECT id FROM sns_message m WHERE m.account = :account AND m.number = d.number) AS id
       FROM sns_delivery d WHERE account = :account AND subscription = ? ORDER BY number LIMIT ?`,
      subscription,
      count,
    )
    .map(({ number, id }) => ({ number: Number(number), id: String(id) }))

export const messageAt = (database: AccountDatabase, { number }: QueueEntry): Message | undefined =>
  database.record('SELECT record FROM sns_message WHERE account = :account AND number = ?', number)

function remove(database: AccountDatabase, subscription: string, number: number): void {
  database.run(
    'DELETE FROM sns_delivery WHERE account = :account AND subscription = ? AND number = ?',
    subscription,
    number,
  )
  if (database.get('SELECT 1 FROM sns_delivery WHERE account = :account AND number = ?', number) === undefined)
    database.run('DELETE FROM sns_message WHERE account = :account AND number = ?', number)
}

/** Removes a message from a queue, unless it has been discarded during its delivery. */
export function dequeue(database: AccountDatabase, subscription: string, { number, id }: QueueEntry): void {
  if (database.get('SELECT 1 FROM sns_message WHERE account = :account AND number = ? AND id = ?', number, id))
    remove(database, subscription, number)
}

export function clearQueue(database: AccountDatabase, subscription: string): void {
  const sql = 'SELECT number FROM sns_delivery WHERE account = :account AND subscription = ?'
  for (const { number } of database.all(sql, subscription)) remove(database, subscription, Number(number))
}

export const queueLength = (database: AccountDatabase, subscription: string): number =>
  Number(
    database.get(
      'SELECT count(*) AS count FROM sns_delivery WHERE account = :account AND subscription = ?',
      subscription,
    )?.count,
  )

export const backlogBytes = (database: AccountDatabase): number =>
  Number(database.get('SELECT total(bytes) AS bytes FROM sns_message WHERE account = :account')?.bytes)

/** Discards the oldest messages above the limit. Only failing or slow endpoints still wait for these. @returns their number */
export function trimBacklog(database: AccountDatabase): number {
  let count = 0
  for (let excess = backlogBytes(database) - BACKLOG_BYTES_MAX; excess > 0; count++) {
    const oldest = database.get(
      'SELECT number, bytes FROM sns_message WHERE account = :account ORDER BY number LIMIT 1',
    )
    const number = Number(oldest?.number)
    database.run('DELETE FROM sns_delivery WHERE account = :account AND number = ?', number)
    database.run('DELETE FROM sns_message WHERE account = :account AND number = ?', number)
    excess -= Number(oldest?.bytes)
  }
  return count
}

/** Lists the ids of the subscriptions whose queues are not empty. */
export const waitingSubscriptions = (database: AccountDatabase): string[] =>
  database
    .all(
      `SELECT id FROM sns_subscription s WHERE account = :account
       AND EXISTS (SELECT 1 FROM sns_delivery d WHERE d.account = :account AND d.subscription = s.id)`,
    )
    .map(({ id }) => String(id))
