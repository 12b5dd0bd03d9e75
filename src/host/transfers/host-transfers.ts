/** Gives a manager on another host the transfer files of this host's instances. All access is through `TransferFile`. */
import { PassThrough } from 'node:stream'
import { UserError } from '../../system/user-error.ts'
import type { Handlers } from '../interface/host-agent.ts'
import {
  TRANSFER_PART_BYTES,
  TRANSFER_RENEWAL_MS,
  type Transfer,
  type TransferOperations,
} from '../interface/transfer-operations.ts'

class OpenTransfer {
  readonly file: Transfer
  readonly #endWork: () => void
  readonly #parts = new PassThrough().on('error', () => {})
  #written: Promise<unknown> | undefined
  #latest: { readonly part: number; readonly stored: Promise<unknown> } | undefined

  constructor(file: Transfer, endWork: () => void) {
    this.file = file
    this.#endWork = endWork
  }

  write(part: number, data: Buffer, isLast: boolean): Promise<unknown> {
    // A request is sent again when its connection has ended.
    if (part === this.#latest?.part) return this.#latest.stored
    if (part !== (this.#latest?.part ?? -1) + 1) throw new Error(`part ${part} of a transfer is out of order`)
    this.#written ??= this.file.write(this.#parts)
    const taken = new Promise<void>((resolve) => this.#parts.write(data, (error) => error || resolve()))
    if (isLast) this.#parts.end()
    const stored = isLast ? this.#written : Promise.race([taken, this.#written])
    this.#latest = { part, stored }
    return stored
  }

  end(): void {
    this.#parts.destroy(new Error('the transfer has ended'))
    this.#endWork()
  }
}

/** @param openFile opens the transfer file of an instance's request */
export function transferOperations(
  openFile: (instance: string, id: string) => Promise<Transfer>,
): Handlers<keyof TransferOperations> {
  const transfers = new Map<string, { readonly opened: Promise<OpenTransfer>; readonly expiry: NodeJS.Timeout }>()
  const find = (token: string): Promise<OpenTransfer> => {
    const transfer = transfers.get(token)
    if (transfer === undefined) throw new UserError('the connection to the host was interrupted during the call')
    transfer.expiry.refresh()
    return transfer.opened
  }
  const end = (token: string): void => {
    const { opened, expiry } = transfers.get(token) ?? {}
    transfers.delete(token)
    clearTimeout(expiry)
    opened?.then((transfer) => transfer.end()).catch(() => {})
  }
  return {
    async beginTransfer({ token, name, id }) {
      if (!transfers.has(token)) {
        const opened = openFile(name, id).then(async (file) => new OpenTransfer(file, await file.beginWork()))
        transfers.set(token, { opened, expiry: setTimeout(() => end(token), 3 * TRANSFER_RENEWAL_MS).unref() })
      }
      await find(token)
      return null
    },
    async renewTransfer({ token }) {
      await find(token)
      return null
    },
    readTransfer: async ({ token, offset, length }) =>
      (await find(token)).file.read(async ({ bytes, read }) => ({
        bytes,
        data: Buffer.from(await read(offset, Math.min(length, TRANSFER_PART_BYTES))).toString('base64'),
      })),
    async writeTransfer({ token, part, data, isLast }) {
      await (await find(token)).write(part, Buffer.from(data, 'base64'), isLast)
      return null
    },
    async endTransfer({ token }) {
      end(token)
      return null
    },
  }
}
