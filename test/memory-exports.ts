/** Exports without data, for tests of the API. Each is complete when it has been described once. */

import type { Exports, ExportTask, NewExport } from '../src/jobs/exports/export-task.ts'
import { ControlPlaneError } from '../src/records/control-plane-error.ts'

const NEXT = { STARTING: 'COMPLETE', CANCELING: 'CANCELED' } as const satisfies Partial<
  Record<ExportTask['status'], ExportTask['status']>
>

export class MemoryExports implements Exports {
  readonly #tasks = new Map<string, ExportTask>()

  all(): readonly ExportTask[] {
    const tasks = [...this.#tasks.values()]
    for (const { status, ...task } of tasks)
      if (status === 'STARTING' || status === 'CANCELING')
        this.#put({ ...task, status: NEXT[status], percent: status === 'STARTING' ? 100 : 0, endedMs: Date.now() })
    return tasks
  }

  find(name: string): ExportTask | undefined {
    return this.#tasks.get(name)
  }

  #put(task: ExportTask): ExportTask {
    this.#tasks.set(task.name, task)
    return task
  }

  async start(spec: NewExport): Promise<ExportTask> {
    const { name } = spec
    if (this.find(name))
      throw new ControlPlaneError('ExportExists', `The export task with the ID ${name} already exists.`)
    const times = { snapshotMs: Date.now(), startedMs: Date.now(), endedMs: null }
    return this.#put({ ...spec, ...times, status: 'STARTING', percent: 0, bytes: 0, failure: null, warning: null })
  }

  cancel(name: string): ExportTask {
    const task = this.find(name)
    if (task === undefined) throw new ControlPlaneError('ExportNotFound', `ExportTask ${name} not found.`)
    if (task.status !== 'STARTING') throw new ControlPlaneError('ExportState', `Export task ${name} has ended.`)
    return this.#put({ ...task, status: 'CANCELING' })
  }
}
