/** The process of an export. It exits with its parent, after removing what is not complete. */

import { mkdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { isS3, s3Credentials } from '../backup/repository/store-location.ts'
import { parseS3Location } from '../backup/s3/s3-location.ts'
import { StoreError } from '../backup/stores/store-error.ts'
import { engineNamed } from '../engine/engines.ts'
import { EngineError } from '../engine/interface/engine-error.ts'
import { connectToParent } from '../ipc/child.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import { openDuckDb } from './duckdb.ts'
import type { ExportCommand, ExportReport, ExportRequest } from './export-messages.ts'
import { exportTables } from './export-tables.ts'
import type { ExportTarget } from './export-target.ts'
import { FolderTarget } from './folder-target.ts'

/** The free space that databases need on their disk. */
const FREE_BYTES_MIN = 2 ** 31
const PROGRESS_EVERY_MS = 500

/** @returns the target, and the folder for the file that is being written */
async function openTarget({ location, id, home, workFolder }: ExportRequest): Promise<readonly [ExportTarget, string]> {
  rmSync(workFolder, { recursive: true, force: true })
  mkdirSync(workFolder, { recursive: true, mode: 0o700 })
  if (isS3(location)) {
    const { S3Target } = await import('./s3-target.ts')
    const place = parseS3Location(location, process.env)
    return [new S3Target({ ...place, prefix: `${place.prefix}${id}/` }, s3Credentials(location)), workFolder]
  }
  const root = join(location, id)
  const isShared = statSync(location).dev === statSync(home).dev
  const target = new FolderTarget(root, isShared ? FREE_BYTES_MIN : 0)
  // Rows are not encrypted there, so they stay off the disk of the databases if possible.
  return [target, (await target.openWorkFolder()) ?? workFolder]
}

/** Whether the same export may succeed later. */
const canRetry = (error: unknown): boolean =>
  error instanceof StoreError ? error.retryable : !(error instanceof UserError || error instanceof EngineError)

/** Deletes what is not complete. */
let cleanUp = async (): Promise<void> => {}
const CLEAN_UP_MS_MAX = 10_000

/** Resolves when all reports have been sent. */
let sent = Promise.resolve()

function report(message: ExportReport): void {
  sent = new Promise((resolve) => send(message, resolve))
}

async function run(given: ExportRequest): Promise<void> {
  const [target, workFolder] = await openTarget(given)
  const request = { ...given, workFolder }
  cleanUp = async () => {
    rmSync(given.workFolder, { recursive: true, force: true })
    await target.cleanUp()
  }
  let reportedMs = 0
  try {
    const reader = await engineNamed(request.engine).tableReader(request.runFolder, request.port)
    const duckDb = await openDuckDb(request.home, join(workFolder, 'duckdb'))
    const result = await exportTables({
      request,
      reader,
      target,
      duckDb,
      onTable: (exported) => report({ exported }),
      onProgress: (progress) => {
        if (performance.now() - reportedMs < PROGRESS_EVERY_MS) return
        reportedMs = performance.now()
        report({ progress })
      },
    })
    report({ done: result })
  } finally {
    await cleanUp()
  }
}

/** DuckDB would finish its file before a normal exit. */
async function abort(): Promise<void> {
  await Promise.race([cleanUp().catch(() => {}), pause(CLEAN_UP_MS_MAX)])
  process.kill(process.pid, 'SIGKILL')
}

function onCommand(command: ExportCommand): void {
  if ('abort' in command) void abort()
  else
    run(command)
      .catch((error: unknown) => report({ error: messageOf(error), canRetry: canRetry(error) }))
      .finally(() => sent.then(() => process.exit()))
}

const send = connectToParent<ExportCommand, ExportReport>(onCommand, () => void abort())
