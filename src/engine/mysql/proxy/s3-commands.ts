/**
 * Runs Aurora's statements for S3. The server itself reads and writes a file on this machine, in the session of the client: privileges,
 * `sql_mode`, transactions, triggers and errors are those of any other statement.
 */

import { statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import { inItsFolder, statEntry } from '../../../system/files/confined-files.ts'
import { messageOf } from '../../../system/user-error.ts'
import { checkUsage } from '../../supervision/temporary-usage.ts'
import { literal } from '../sql/quoting.ts'
import type { Query } from '../sql/session.ts'
import { errorPayload } from '../wire/messages.ts'
import type { RegionCalls } from './region-calls.ts'
import type { SessionCommands } from './session-commands.ts'
import { accessDenied, syntaxError } from './statement-errors.ts'
import type { LoadStatement, S3Statement, SaveStatement } from './statements/s3-statement.ts'

export interface S3Dependencies {
  readonly region: RegionCalls
  /** The ARN in `aws_default_s3_role`. */
  readonly role: string | undefined
  /** See `EngineInstance.reservedDiskBytes`. */
  readonly reservedDiskBytes: number
  /** Runs a statement as the administrator. */
  readonly asAdministrator: Query
  readonly logError: (what: string, error: unknown) => void
}

/** Aurora's number for failures of S3. */
const S3_ERROR = 63_985
/** EE_STAT and EE_FILENOTFOUND, which name the file. */
const NO_FILE = [13, 29]
const DISK_CHECK_MS = 500

const s3Error = (error: unknown): Buffer =>
  errorPayload(S3_ERROR, 'HY000', `S3 API returned error: ${messageOf(error)}`)

/**
 * Refuses a user who may not call the function `check`, and so lacks the role. The server asks for the privilege FILE as well,
 * which the roles contain.
 */
async function refusal(session: SessionCommands, role: string, check: string): Promise<Buffer | undefined> {
  const { error } = await session.run(`DO mysql.${check}()`)
  if (error === undefined) return undefined
  return accessDenied(`the role ${role}`)
}

async function load(session: SessionCommands, statement: LoadStatement, s3: S3Dependencies): Promise<Buffer> {
  const { region, role } = s3
  const refused = await refusal(session, 'AWS_LOAD_S3_ACCESS', 'aws_load_s3_access')
  if (refused !== undefined) return refused
  const id = region.newFile()
  const path = region.path(id)
  const serverStatement = statement.serverStatement(path)
  // The file does not exist yet: any other error is one of the statement, for which nothing has to be transferred.
  const checked = await session.run(serverStatement)
  if (checked.error === undefined || !NO_FILE.includes(checked.error.number)) return checked.payload
  try {
    const { source, uri, lineEnd } = statement
    let objects: readonly { readonly name: string; readonly bytes: number }[]
    try {
      objects = JSON.parse(await region.call('s3-load', { source, uri, lineEnd, role: role ?? null }, id)).objects
    } catch (error) {
      return s3Error(error)
    }
    const loaded = await session.run(serverStatement)
    if (loaded.error === undefined) await recordLoad(uri, objects, s3)
    return loaded.payload
  } finally {
    await region.removeFile(id)
  }
}

/** The rows are loaded, whatever happens here. */
async function recordLoad(
  uri: string,
  objects: readonly { readonly name: string; readonly bytes: number }[],
  { asAdministrator, logError }: S3Dependencies,
): Promise<void> {
  const rows = objects.map(({ name, bytes }) => `(${literal(uri)}, ${literal(name)}, ${bytes})`)
  const columns = 'load_prefix, file_name, bytes_loaded'
  await asAdministrator(`INSERT INTO mysql.aurora_s3_load_history (${columns}) VALUES ${rows.join(', ')}`).catch(
    (error: unknown) => logError('recording files that were loaded from S3', error),
  )
}

async function save(
  session: SessionCommands,
  statement: SaveStatement,
  sessionId: number,
  s3: S3Dependencies,
): Promise<Buffer> {
  const { region, role } = s3
  const refused = await refusal(session, 'AWS_SELECT_S3_ACCESS', 'aws_select_s3_access')
  if (refused !== undefined) return refused
  const { uri, overwrites, hasManifest, kmsKey, hasHeader, format, query } = statement
  const request = { uri, overwrites, hasManifest, kmsKey: kmsKey ?? null, role: role ?? null }
  const columns = hasHeader || format === 'csv' ? await session.columns(query) : []
  if (Buffer.isBuffer(columns)) return columns
  const id = region.newFile()
  const path = region.path(id)
  const header = hasHeader ? statement.headerLine(columns.map(({ name }) => name)) : ''
  try {
    await region.call('s3-save', { ...request, isCheck: true, header: '' })
    const watch = limitFile(path, sessionId, s3)
    const written = await session.run(statement.serverStatement(path, columns)).finally(() => clearInterval(watch))
    if (written.error !== undefined) return written.payload
    await region.call('s3-save', { ...request, isCheck: false, header }, id)
    return written.payload
  } catch (error) {
    return s3Error(error)
  } finally {
    await region.removeFile(id)
  }
}

/** Ends the statement of a session when its file would fill the disk, which storage nodes use as well. */
function limitFile(
  path: string,
  sessionId: number,
  { reservedDiskBytes, asAdministrator }: S3Dependencies,
): NodeJS.Timeout {
  return setInterval(async () => {
    try {
      const bytes = new Map([[sessionId, (await statEntry(inItsFolder(path)))?.size ?? 0]])
      const { bavail, bsize } = await statfs(dirname(path))
      const { level } = checkUsage({ bytes, freeBytes: bavail * bsize }, reservedDiskBytes)
      if (level === 'too-large') await asAdministrator(`KILL QUERY ${sessionId}`)
    } catch {
      // The file does not exist yet, or the session has ended.
    }
  }, DISK_CHECK_MS)
}

/** @returns the payload of the response for the client */
export async function runS3Statement(
  session: SessionCommands,
  statement: S3Statement,
  sessionId: number,
  s3: S3Dependencies,
): Promise<Buffer> {
  switch (statement.kind) {
    case 'invalid':
      return syntaxError(statement.problem)
    case 'load':
      return load(session, statement, s3)
    case 'save':
      return save(session, statement, sessionId, s3)
  }
}
