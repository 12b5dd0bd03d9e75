/** The databases with CloudWatch's logs and metrics on this host. Only its manager writes them; its agent serves them to others. */
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { type FeedPage, feedHead, hasFeed, readFeed } from '../system/files/change-feed.ts'
import { integer, invalidField, oneOf } from '../system/text/json-fields.ts'
import type { Home } from './home/home.ts'
import { HISTORY_KINDS, type HistoryName, type HistoryOperations } from './interface/history-operations.ts'
import type { Handlers } from './interface/host-agent.ts'

const FILE = /^(metrics|log-groups)(?:-(\d{12}))?\.sqlite$/
/** A page ends with the change that fills it. The largest is a log event of 256 KiB, in which JSON escapes each byte. */
const PAGE_BYTES_MAX = 8 << 20

const accountId = (given: string): string => (/^\d{12}$/.test(given) ? given : invalidField('member', 'an account id'))

/** @throws SystemError `InvalidField` */
export const historyFile = ({ region }: Home, { kind, member }: HistoryName): string =>
  join(region, `${oneOf(kind, 'kind', HISTORY_KINDS)}${member === undefined ? '' : `-${accountId(member)}`}.sqlite`)

export const ownHistories = ({ region }: Home): HistoryName[] =>
  readdirSync(region).flatMap((file) => {
    const [, kind, member] = FILE.exec(file) ?? []
    return kind === undefined ? [] : [{ kind: kind as HistoryName['kind'], member }]
  })

/** An empty file, which keeps the account's databases from being copied back from a host that was down. */
const tombstone = ({ region }: Home, member: string): string => join(region, `deleted-account-${accountId(member)}`)

export const isDeletedAccount = (home: Home, member: string): boolean => existsSync(tombstone(home, member))

/** Deletes the databases of an account that no longer exists. They must be closed. */
export function deleteHistories(home: Home, member: string): void {
  for (const kind of HISTORY_KINDS)
    for (const suffix of ['-wal', '-shm', '']) rmSync(historyFile(home, { kind, member }) + suffix, { force: true })
  writeFileSync(tombstone(home, member), '', { mode: 0o600 })
}

function reading<T>(home: Home, name: HistoryName, read: (database: DatabaseSync) => T): T {
  using database = new DatabaseSync(historyFile(home, name), { readOnly: true })
  return read(database)
}

export const decodePage = (encoded: string): FeedPage =>
  JSON.parse(zstdDecompressSync(Buffer.from(encoded, 'base64'), { maxOutputLength: PAGE_BYTES_MAX }).toString())

export const historyOperations = (home: Home): Handlers<keyof HistoryOperations> => ({
  listHistories: async ({ members }) => ({
    histories: ownHistories(home).flatMap((name) => {
      try {
        return reading(home, name, (database) => (hasFeed(database) ? [{ ...name, ...feedHead(database) }] : []))
      } catch {
        // It is locked for a moment, or its manager reports the problem. The others can still be copied.
        return []
      }
    }),
    deleted: members.filter((member) => isDeletedAccount(home, member)),
  }),
  readHistory: async ({ after, seen, ...name }) => {
    const page = reading(home, name, (database) => readFeed(database, { after: integer(after, 'after'), seen }))
    return zstdCompressSync(JSON.stringify(page)).toString('base64')
  },
})
