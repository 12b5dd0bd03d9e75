/** The files with which an engine and the control plane exchange the data of a call from SQL, and the requests for them. */

export interface TransferContent {
  readonly bytes: number
  /** @returns a part of the content, which is shorter only at the end */
  read(offset: number, length: number): Promise<Uint8Array>
}

export interface Transfer {
  /**
   * Tells the SQL function that the region works on its request. Call it first.
   * @returns a function that ends this
   * @throws UserError when it was begun before
   */
  beginWork(): Promise<() => void>
  /** Calls `use` with the data that the SQL function has written. */
  read<T>(use: (content: TransferContent) => Promise<T>): Promise<T>
  /** Replaces the data, for the SQL function. @returns the number of bytes @throws UserError when the disk would become full */
  write(content: AsyncIterable<Uint8Array>): Promise<number>
}

/** The most that one request reads or writes. Heartbeats queue behind it: for 0.7 s at 1 Mbit/s, as it is sent in base64. */
export const TRANSFER_PART_BYTES = 64 << 10
/** An agent ends a transfer that was not renewed for three times as long: its manager has ended. */
export const TRANSFER_RENEWAL_MS = 5000

interface OfTransfer {
  /** Chosen by the manager, so that a repeated request can be told from that of another manager. */
  readonly token: string
}

/** Data is in base64. */
export interface TransferOperations {
  /** @param name of the instance @param id of its request @see Transfer.beginWork */
  beginTransfer: { takes: OfTransfer & { readonly name: string; readonly id: string }; answers: null }
  renewTransfer: { takes: OfTransfer; answers: null }
  /** Answers with a part, and the size of the whole. */
  readTransfer: {
    takes: OfTransfer & { readonly offset: number; readonly length: number }
    answers: { readonly data: string; readonly bytes: number }
  }
  /** Parts are numbered from 0. The last one is answered when the file is complete. */
  writeTransfer: {
    takes: OfTransfer & { readonly part: number; readonly data: string; readonly isLast: boolean }
    answers: null
  }
  /** Discards data whose last part has not come. */
  endTransfer: { takes: OfTransfer; answers: null }
}
