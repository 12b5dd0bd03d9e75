/**
 * The connections that carry messages between the copies of a journal. Each copy opens one to each region to which it sends. Frames
 * are those of the adjudicator, with the entries as attachments. The receiver only sends single bytes back, as signs of life.
 */
import type { Duplex } from 'node:stream'
import { flag, integer, invalidField, list, oneOf, record } from '../../system/text/json-fields.ts'
import { encodeMessage, readMessages } from '../adjudicator/messages.ts'
import type { Message } from './replication.ts'
import type { TermHistory } from './term-history.ts'

/** Signs of life: whole messages arrive; a large one is still arriving. */
const [RECEIVED, RECEIVING] = [0, 1]
const SIGN_EVERY_MS = 500
/** A sender then opens a new connection for its next message. */
const SILENT_MS_MAX = 4000
const RECONNECT_MS = 250
/** Messages are dropped while this much is unsent. The region asks for the entries that it lacks. */
const UNSENT_BYTES_MAX = 16 << 20
const WAITING_MESSAGES_MAX = 8

const KINDS = ['ask-vote', 'vote', 'entries', 'stored', 'outdated', 'take-over'] as const

function parseHistory(value: unknown): TermHistory {
  const history = list(value, 'history', (start, path) => {
    const { term, after } = record(start, path)
    return { term: integer(term, `${path}.term`), after: integer(after, `${path}.after`) }
  })
  return history.length > 0 ? history : invalidField('history', 'a list of terms')
}

/** Ignores unknown fields. @throws SystemError `InvalidField` */
function parseMessage(value: unknown, entries: readonly Uint8Array[]): Message<Uint8Array> {
  const fields = record(value, 'message')
  const number = (name: string): number => integer(fields[name], name)
  const [kind, term] = [oneOf(fields.kind, 'kind', KINDS), number('term')]
  switch (kind) {
    case 'ask-vote':
      return { kind, term, isTrial: flag(fields.isTrial, 'isTrial'), lastTerm: number('lastTerm'), end: number('end') }
    case 'vote':
      return { kind, term, isTrial: flag(fields.isTrial, 'isTrial') }
    case 'entries': {
      const positions = { after: number('after'), end: number('end'), trimmed: number('trimmed') }
      return { kind, term, round: number('round'), history: parseHistory(fields.history), ...positions, entries }
    }
    case 'stored':
      return { kind, term, round: number('round'), end: number('end'), isBehind: flag(fields.isBehind, 'isBehind') }
    case 'outdated':
    case 'take-over':
      return { kind, term }
  }
}

function frameOf(message: Message<Uint8Array>): Buffer {
  if (message.kind !== 'entries') return encodeMessage<object>(message)
  const { entries, ...rest } = message
  return encodeMessage<object>(rest, entries)
}

/** Ends a stream on which nothing arrives. */
function closeWhenSilent(stream: Duplex, msMax: number): void {
  const timer = setTimeout(() => stream.destroy(), msMax)
  stream.on('data', () => timer.refresh()).once('close', () => clearTimeout(timer))
  stream.on('end', () => stream.destroy()).on('error', () => {})
}

/** Reads the messages of another region. @param onTransfer called while a message arrives in parts */
export function receiveMessages(
  stream: Duplex,
  onMessage: (message: Message<Uint8Array>) => void,
  onTransfer: () => void,
): void {
  let [messageMs, signMs] = [performance.now(), Number.NEGATIVE_INFINITY]
  readMessages(stream, (header, entries) => {
    messageMs = performance.now()
    onMessage(parseMessage(header, entries))
  })
  stream.on('data', () => {
    const nowMs = performance.now()
    if (nowMs - signMs < SIGN_EVERY_MS || !stream.writable) return
    signMs = nowMs
    const isInParts = nowMs - messageMs >= SIGN_EVERY_MS
    stream.write(Uint8Array.of(isInParts ? RECEIVING : RECEIVED))
    if (isInParts) onTransfer()
  })
  closeWhenSilent(stream, 2 * SILENT_MS_MAX)
}

type SenderState =
  | { readonly is: 'closed'; readonly notBeforeMs: number }
  | { readonly is: 'connecting'; readonly waiting: Message<Uint8Array>[] }
  | { readonly is: 'open'; readonly stream: Duplex }

/** Sends messages to one region, or drops them. */
export class MessageSender {
  readonly #connect: () => Promise<Duplex>
  readonly #onTransfer: () => void
  #state: SenderState = { is: 'closed', notBeforeMs: 0 }

  /** @param connect must give up after some seconds @param onTransfer called while the region receives a message in parts */
  constructor(connect: () => Promise<Duplex>, onTransfer: () => void) {
    this.#connect = connect
    this.#onTransfer = onTransfer
  }

  send(message: Message<Uint8Array>): void {
    const state = this.#state
    if (state.is === 'open') {
      const { stream } = state
      if (stream.writable && stream.writableLength < UNSENT_BYTES_MAX) stream.write(frameOf(message))
    } else if (state.is === 'connecting') {
      if (state.waiting.push(message) > WAITING_MESSAGES_MAX) state.waiting.shift()
    } else if (performance.now() >= state.notBeforeMs) void this.#open([message])
  }

  async #open(waiting: Message<Uint8Array>[]): Promise<void> {
    const onClose = (): void => {
      this.#state = { is: 'closed', notBeforeMs: performance.now() + RECONNECT_MS }
    }
    this.#state = { is: 'connecting', waiting }
    const stream = await this.#connect().catch(() => undefined)
    if (stream === undefined || stream.destroyed) return onClose()
    this.#state = { is: 'open', stream }
    closeWhenSilent(stream, SILENT_MS_MAX)
    stream.on('data', (signs: Buffer) => signs.includes(RECEIVING) && this.#onTransfer())
    stream.once('close', onClose).resume()
    for (const message of waiting) this.send(message)
  }
}
