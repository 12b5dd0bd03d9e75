/** Stores the events and settings of log groups that other managers have collected. It needs no key. */
import { addPage, type Change, type FeedPage, type FeedReplica, feedProgress } from '../../system/files/change-feed.ts'
import { statement } from '../../system/files/sqlite-statements.ts'
import { deletedAt, findSetting, type LogSetting, storeSetting } from './log-settings.ts'
import type { LogGroupRecord, LogStore, StoredLogEvent } from './log-store.ts'

/** The bodies of the view in `log-schema.ts`. */
type EventBody = readonly [
  kind: 'event',
  group: string,
  stream: string,
  timeMs: number,
  ingestedMs: number,
  message: string,
  key: string | null,
  file: string | null,
  end: number | null,
]
type SettingBody = readonly [LogSetting['kind'], group: string, stream: string, value: number | null, version: number]

interface CopiedEvent extends Omit<Change, 'body'> {
  readonly id: number
  readonly body: EventBody
}

/** Stores events of one origin and stream. */
function addEvents(store: LogStore, copies: readonly CopiedEvent[]): void {
  const [first] = copies
  if (first === undefined) return
  const [, group, stream, , createdMs] = first.body
  const deleted = deletedAt(store.database, group, stream)
  const keys = new Map<string, number>()
  const idOfKey = (record: string) => store.idOfKey(store.group(group) ?? store.insertGroup(group, createdMs), record)
  const events = copies
    .filter(({ number }) => number > deleted)
    .map(({ id, number, data, body: [, , , timeMs, ingestedMs, message, key, file, end] }) => ({
      ...{ timeMs, message, copy: { id, number, ingestedMs } },
      source: file === null ? undefined : { file, end: Number(end) },
      sealed:
        key === null
          ? undefined
          : { key: keys.getOrInsertComputed(key, idOfKey), bytes: Buffer.from(data ?? '', 'base64') },
    }))
  const lastOfFile = new Map<string, StoredLogEvent>()
  for (const event of store.addEvents(group, stream, events, createdMs, first.origin))
    if (event.source !== undefined) lastOfFile.set(event.source.file, event)
  // This manager will continue the export from there. A later event at an earlier position means that the file was truncated.
  for (const [file, { timeMs, source: { end } = { end: 0 } }] of lastOfFile) {
    const known = store.position(file)
    if (known === undefined || end > known.position || timeMs > known.timeMs)
      store.setPosition(file, stream, end, timeMs)
  }
}

/** Deletes streams, except for the events that a manager has added before it learned of the deletion. */
function deleteStreams({ database }: LogStore, group: LogGroupRecord, { stream, version }: LogSetting): void {
  const retire = `UPDATE log_stream SET name = NULL WHERE id = ?`
  const streams = statement(database, `SELECT * FROM log_stream WHERE log_group = ? AND name = coalesce(?, name)`)
  // No id is lower than its number. The plus keeps SQLite from reading all events of the stream.
  const later = '+log_stream = ?1 AND id > ?2 AND coalesce(number, id) > ?2'
  for (const row of streams.all(group.id, stream === '' ? null : stream)) {
    const id = Number(row.id)
    statement(database, retire).run(id)
    const found = statement(database, `SELECT ingested_ms FROM log_event WHERE ${later} LIMIT 1`).get(id, version)
    if (found === undefined) continue
    const insert = statement(database, 'INSERT INTO log_stream VALUES (NULL, ?, ?, ?, ?)')
    const { lastInsertRowid } = insert.run(
      group.id,
      String(row.name),
      Number(found.ingested_ms),
      row.ingested_ms ?? null,
    )
    statement(database, `UPDATE log_event SET log_stream = ?3 WHERE ${later}`).run(id, version, lastInsertRowid)
  }
}

/** Makes a group match its settings, of which one is new. */
function applySetting(store: LogStore, changed: LogSetting): void {
  const { group: name, kind, stream } = changed
  const deleted = deletedAt(store.database, name)
  const [created, retention] = (['created', 'retention'] as const)
    .map((each) => findSetting(store.database, { group: name, stream: '', kind: each }))
    .map((setting) => (setting !== undefined && setting.version > deleted ? setting : undefined))
  let group = store.group(name)
  if (group !== undefined && kind === 'deleted') {
    deleteStreams(store, group, changed)
    if (stream === '' && store.streams(group).length === 0) {
      store.dropGroup(group)
      group = undefined
    }
  }
  if (group === undefined && created !== undefined) group = store.insertGroup(name, Number(created.value))
  if (group === undefined) return
  const update = statement(store.database, 'UPDATE log_group SET created_ms = ?, retention_days = ? WHERE id = ?')
  update.run(created?.value ?? group.createdMs, retention?.value ?? null, group.id)
}

function addCopies(store: LogStore, page: FeedPage): void {
  addPage(store.database, page, (copies) => {
    let run: CopiedEvent[] = []
    for (const copy of copies) {
      const body = copy.body as EventBody | SettingBody
      const [last] = run
      if (body[0] !== 'event' || last?.origin !== copy.origin || last.body[1] !== body[1] || last.body[2] !== body[2]) {
        addEvents(store, run)
        run = []
      }
      if (body[0] === 'event') run.push({ ...copy, body })
      else {
        const [kind, group, stream, value, version] = body
        const setting = { kind, group, stream, value, version }
        if (version <= (findSetting(store.database, setting)?.version ?? 0)) continue
        storeSetting(store.database, setting, copy)
        applySetting(store, setting)
      }
    }
    addEvents(store, run)
  })
}

export const logReplica = (store: LogStore): FeedReplica => ({
  progress: (origin) => feedProgress(store.database, origin),
  addCopies: (page) => addCopies(store, page),
})

/** Instances keep their files for three days, and events for two weeks. */
const POSITIONS_KEPT_MS = 15 * 86_400_000

/** Forgets old positions on a standby, which does not know which files still exist. */
export function forgetOldPositions(store: LogStore, nowMs: number): void {
  if (store.exists)
    statement(store.database, 'DELETE FROM exported_file WHERE time_ms < ?').run(nowMs - POSITIONS_KEPT_MS)
}
