/** Runs the process of an export (`export/export-main.ts`), which ends with this one. */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import type { ExportedTable, ExportReport, ExportRequest, ExportResult } from '../export/export-messages.ts'
import { runFolder } from '../instance/resources/instance-folder.ts'
import { openLog } from '../ipc/child.ts'
import { type Home, instanceFolder, logFile } from './home/home.ts'

const PROGRAM = join(import.meta.dirname, '..', 'export', 'export-main.ts')

export class ExportError extends Error {
  /** Whether it may succeed later. */
  readonly canRetry: boolean
  constructor(message: string, canRetry: boolean) {
    super(message)
    this.name = 'ExportError'
    this.canRetry = canRetry
  }
}

export interface ExportRun extends Pick<ExportRequest, 'id' | 'location' | 'engine' | 'port' | 'exported' | 'details'> {
  /** The instance whose tables are exported. */
  readonly instance: string
  readonly signal: AbortSignal
  readonly onTable: (table: ExportedTable) => void
  readonly onProgress: (progress: number) => void
}

/** @throws ExportError; also when it was aborted */
export async function runExportProcess(home: Home, run: ExportRun): Promise<ExportResult> {
  const { instance, signal, onTable, onProgress, ...rest } = run
  const request: ExportRequest = {
    ...rest,
    home: home.root,
    workFolder: join(home.region, 'export'),
    runFolder: runFolder(instanceFolder(home, instance)),
  }
  const log = openLog(logFile(home, 'export'))
  const child = spawn(process.execPath, [PROGRAM], { stdio: ['pipe', 'pipe', log] }) as ChildProcessByStdio<
    Writable,
    Readable,
    null
  >
  closeSync(log)
  // Its exit status says more.
  child.stdin.on('error', () => {})
  child.stdin.write(`${JSON.stringify(request)}\n`)
  // It removes what is not complete when its input ends.
  const abort = (): void => void child.stdin.end()
  signal.addEventListener('abort', abort)
  if (signal.aborted) abort()
  let result: ExportResult | ExportError | undefined
  createInterface({ input: child.stdout }).on('line', (line) => {
    const report = JSON.parse(line) as ExportReport
    if ('progress' in report) onProgress(report.progress)
    else if ('exported' in report) onTable(report.exported)
    else if ('done' in report) result = report.done
    else result = new ExportError(report.error, report.canRetry)
  })
  try {
    const [status, killedBy] = await once(child, 'close')
    result ??= new ExportError(`its process has ended (${killedBy ?? `status ${status}`}): see ${home.logs}`, true)
  } catch (cause) {
    result = new ExportError(`its process cannot be started: ${cause}`, true)
  } finally {
    signal.removeEventListener('abort', abort)
  }
  if (result instanceof ExportError) throw result
  return result
}
