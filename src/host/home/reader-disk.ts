import { UserError } from '../../system/user-error.ts'

/**
 * The limit that `BOREALIS_READER_DISK_MIB` sets for each reader's local disk space. Without it, readers share what is free
 * (`src/instance/file-server/overlay-limit.ts`).
 * @throws UserError for an invalid value
 */
export function readerDiskMib(text = process.env.BOREALIS_READER_DISK_MIB): number | undefined {
  if (text === undefined || text === '') return undefined
  const mib = Number(text)
  if (!Number.isSafeInteger(mib) || mib < 1)
    throw new UserError(`BOREALIS_READER_DISK_MIB must be a positive whole number, not ${text}`)
  return mib
}
