/**
 * Checks whether this host can use its backup store. Each check has its own process: loading AWS's client would delay the agent's
 * heartbeats, and requests to a hung network file system cannot be canceled.
 */
import { join } from 'node:path'
import { startChild } from '../../ipc/child.ts'
import { randomId } from '../../system/crypto/random-id.ts'
import { within } from '../../system/time/within.ts'
import type { StoreAccess } from '../interface/backup-operations.ts'
import type { CheckRequest } from './check-main.ts'

const PROGRAM = join(import.meta.dirname, 'check-main.ts')
/** Longer than the retries of a request to S3, whose error says more than a timeout. */
const CHECK_MS_MAX = 30_000
const ID_CHARS = 16

const id = randomId(ID_CHARS)
/** The last check, until its process has exited. */
let running: Promise<StoreAccess> | undefined

function startCheck(location: string): Promise<StoreAccess> {
  const answer = Promise.withResolvers<StoreAccess>()
  let access: StoreAccess | undefined
  const child = startChild<CheckRequest, StoreAccess>({
    args: [PROGRAM],
    onMessage: (message) => {
      access = message
    },
  })
  child.send({ location, id })
  void child.exited.then(({ how }) => {
    running = undefined
    answer.resolve(access ?? { problem: `the process that checks the backup store has exited: ${how}` })
  })
  return within(CHECK_MS_MAX, answer.promise).then((inTime) => {
    child.kill()
    return inTime ?? access ?? { problem: `the backup store has not responded within ${CHECK_MS_MAX / 1000} s` }
  })
}

/** Calls at the same time share one check. */
export async function checkBackupStore(): Promise<StoreAccess> {
  const { BOREALIS_BACKUP_STORE: location = '' } = process.env
  if (location === '') return { problem: 'BOREALIS_BACKUP_STORE is not set' }
  running ??= startCheck(location)
  return running
}
