/**
 * The process of a test's region. The test process starts it (`region-process.ts`) and sends requests to its standard input;
 * when that ends, the region is stopped and its data deleted, whatever has ended the test.
 */
import { createInterface } from 'node:readline'
import { trimCarriageReturns } from '../host/home/environment.ts'
import { reapOrphans } from '../host/processes/orphans.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import type { Message, Operations, Request } from './messages.ts'
import { removeAbandonedHomes } from './temporary-home.ts'
import { TestRegion } from './test-region.ts'

/** The delay before abandoned homes are removed, so that the first queries of the tests come first. */
const CLEAN_AFTER_MS = 5000

const send = (message: Message): void => void process.stdout.write(`${JSON.stringify(message)}\n`)
const log = (line: string): void => void process.stderr.write(`${new Date().toISOString()} ${line}\n`)

let region: Promise<TestRegion> | undefined
let stopped: Promise<void> | undefined

function stop(): Promise<void> {
  stopped ??= (region ?? Promise.reject(new UserError('there is no region'))).then((each) => each.stop())
  return stopped
}

async function execute({ operation, argument }: Request): Promise<Operations[Request['operation']]['answers']> {
  switch (operation) {
    case 'start': {
      const options = argument as Operations['start']['takes']
      region ??= TestRegion.open(options.storage, log)
      return (await region).start(options, (progress) => send({ progress }))
    }
    case 'snapshot':
      await (await region)?.snapshot()
      return null
    case 'reset':
      await (await region)?.reset()
      return null
    case 'stop':
      await stop()
      return null
  }
}

async function answer(request: Request): Promise<void> {
  const { id } = request
  try {
    send({ id, result: await execute(request) })
  } catch (error) {
    send({ id, error: messageOf(error) })
  }
}

async function end(): Promise<void> {
  try {
    await stop()
  } catch (error) {
    log(messageOf(error))
  }
  process.exit(0)
}

// Nothing reads its output when the test has ended.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => void end())
trimCarriageReturns(process.env)
reapOrphans()
createInterface({ input: process.stdin })
  .on('line', (line) => void answer(JSON.parse(line) as Request))
  .on('close', () => void end())
setTimeout(() => void removeAbandonedHomes(), CLEAN_AFTER_MS).unref()
