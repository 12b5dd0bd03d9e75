/**
 * Preloaded into the processes of a region (`NODE_OPTIONS`): a processor or an adjudicator stops itself at a step of a commit,
 * when the test has created the file `PID-STEP` in the folder that this module's URL names.
 */
import { existsSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isMainThread } from 'node:worker_threads'

const folder = new URL(import.meta.url).searchParams.get('folder') ?? ''
const program = isMainThread ? basename(process.argv[1] ?? '') : undefined

function onStep(step: string): void {
  const request = join(folder, `${process.pid}-${step}`)
  if (!existsSync(request)) return
  rmSync(request)
  process.kill(process.pid, 'SIGSTOP')
}

if (program === 'processor-main.ts') {
  const { Processor } = await import('../../../src/dsql/processor/processor.ts')
  const { start } = Processor
  Processor.start = (options) => start({ ...options, faults: { onStep } })
} else if (program === 'adjudicator-main.ts') {
  const { VolumeJournal } = await import('../../../src/dsql/journal/volume-journal.ts')
  const { append } = VolumeJournal.prototype
  VolumeJournal.prototype.append = async function (entries) {
    await append.call(this, entries)
    if (entries.length > 0) onStep('written')
  }
}
