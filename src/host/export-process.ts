/** Runs the process of an export (`export/export-main.ts`), which ends with this one. */
import { join } from 'node:path'
import type {
  ExportCommand,
  ExportedTable,
  ExportReport,
  ExportRequest,
  ExportResult,
} from '../export/export-messages.ts'
import { runFolder } from '../instance/resources/instance-folder.ts'
import { describeExit, startChild } from '../ipc/child.ts'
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
  let result: ExportResult | ExportError | undefined
  const child = startChild<ExportCommand, ExportReport>({
    args: [PROGRAM],
    log: logFile(home, 'export'),
    onMessage: (report) => {
      if ('progress' in report) onProgress(report.progress)
      else if ('exported' in report) onTable(report.exported)
      else if ('done' in report) result = report.done
      else result = new ExportError(report.error, report.canRetry)
    },
  })
  child.send(request)
  // It removes what is not complete.
  const abort = (): void => child.send({ abort: true })
  signal.addEventListener('abort', abort)
  if (signal.aborted) abort()
  const exit = await child.exited
  signal.removeEventListener('abort', abort)
  result ??= new ExportError(`its process ${describeExit(exit, home.logs)}`, true)
  if (result instanceof ExportError) throw result
  return result
}
