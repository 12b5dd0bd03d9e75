/**
 * The driver's interface to the network: sends messages to storage nodes by address. A message arrives whole or is
 * lost, so the layers above must retry. `real-socket-transport.ts` implements it with sockets, the simulator in virtual
 * time.
 *
 * Handlers are called one at a time, and never from inside `send`.
 */
export interface NodeTransport {
  /**
   * Sends a message, given in parts that start with the type byte (`protocol/message.ts`). The parts must not change
   * afterwards, as they are not always copied.
   * @returns false when the message was dropped because the node is unreachable or its queue is full; true guarantees
   *   nothing
   */
  send(address: string, parts: readonly Uint8Array[]): boolean
  /** Sets the only handler. `body` excludes the type byte and is valid during the call only. */
  onMessage(handler: (address: string, type: number, body: Uint8Array) => void): void
  /** A part of a message has arrived, so the node is alive. Transports that deliver messages at once need not tell. */
  onReceiving?(handler: (address: string) => void): void
  /** A connection was lost or could not be established: pending requests may be lost. Calls may repeat. */
  onDown(handler: (address: string) => void): void
  /** A connection was established. */
  onUp(handler: (address: string) => void): void
  /** Bytes queued for an address that the kernel has not accepted. */
  bufferedBytes(address: string): number
  close(): void
}
