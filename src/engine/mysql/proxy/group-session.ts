/**
 * Stands between the proxy's relay and the server of a multi-master cluster, for one session. It sends one command at a time, gets a
 * turn for those that change the schema, and translates errors.
 */
import { Duplex } from 'node:stream'
import { messageOf } from '../../../system/user-error.ts'
import { PACKET_BYTES_MAX, packet } from '../sql/packets.ts'
import { type AnswerEnd, type AnswerKind, AnswerReader } from './answer-reader.ts'
import { CAPABILITY, COMMAND } from './client-protocol.ts'
import { CONFLICT, groupErrorOf, noTurn, SCHEMA_CONFLICT, UNSUITABLE_WRITE, unsupported } from './group-errors.ts'
import type { EndTurn, SessionGate } from './group-gate.ts'
import { queryTextOffset } from './query-attributes.ts'
import {
  effectOf,
  isBegin,
  isLikelyWrite,
  leavesTablesLocked,
  type StatementEffect,
  translateConsistency,
} from './statements/group-statement.ts'

const HEADER_BYTES = 4
const EXECUTE = 0x17
const CHANGE_USER = 0x11
const RESET_CONNECTION = 0x1f
const NOTHING = Buffer.alloc(0)

/** Other commands are answered by one packet. */
const ANSWERS: Readonly<Record<number, AnswerKind | null>> = {
  [COMMAND.query]: 'results',
  [EXECUTE]: 'results',
  [COMMAND.prepare]: 'prepared',
  [CHANGE_USER]: 'login',
  // COM_FIELD_LIST, COM_BINLOG_DUMP, COM_STMT_FETCH, COM_BINLOG_DUMP_GTID
  ...{ 4: 'rows', 18: 'rows', 28: 'rows', 30: 'rows' },
  ...{ [COMMAND.quit]: null, [COMMAND.sendLongData]: null, [COMMAND.closeStatement]: null },
}

interface Statement extends StatementEffect {
  readonly isBegin: boolean
  readonly leavesTablesLocked?: boolean | undefined
  isLikelyWrite(): boolean
}

/** A text that the proxy cannot read completely. */
const UNKNOWN: Statement = { changesSchema: true, calls: [], isBegin: false, isLikelyWrite: () => true }

const statementOf = (text: string): Statement => ({
  ...effectOf(text),
  isBegin: isBegin(text),
  leavesTablesLocked: leavesTablesLocked(text),
  isLikelyWrite: () => isLikelyWrite(text),
})

export interface GroupSessionOptions {
  readonly gate: SessionGate
  readonly capabilities: number
  readonly sessionId: number
  /** False if the packets of the login are still to come. */
  readonly isLoggedIn: boolean
}

export class GroupSession extends Duplex {
  readonly #server: Duplex
  readonly #options: GroupSessionOptions
  readonly #answers: AnswerReader
  readonly #prepared = new Map<number, Statement>()
  /** The client's bytes that are not sent yet. */
  #chunks: Buffer[] = []
  #available = 0
  #takeMore: (() => void) | undefined
  /** Whether the client's next packet continues one of the greatest size. */
  #isContinued = false
  /** `preparing`: a command waits for its turn. `answering`: the server has it. */
  #state: 'idle' | 'preparing' | 'answering' | 'closed' = 'idle'
  #onEnd: ((end: AnswerEnd | undefined) => void) | undefined
  /** The server's answer is for this class. */
  #isOwnCommand = false
  /** Set in a turn: the client learns of the success when all members have the change. */
  #heldAnswer: Buffer[] | undefined
  /** Whether the session may have locks, which the applier would wait for. */
  #hasLocks = false
  /** Whether it has run `LOCK TABLES`. The pause waits for its `UNLOCK TABLES`, so its writes must not wait for the pause. */
  #hasTableLocks = false

  constructor(server: Duplex, options: GroupSessionOptions) {
    super()
    this.#server = server
    this.#options = options
    this.#answers = new AnswerReader(options.capabilities)
    server.on('data', (bytes: Buffer) => this.#receive(bytes))
    server.once('close', () => this.#close())
    this.once('end', () => this.destroy())
    if (!options.isLoggedIn) this.#work(() => this.#logIn())
  }

  #close(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#server.destroy()
    this.#onEnd?.(undefined)
    this.push(null)
  }

  get #isClosed(): boolean {
    return this.#state === 'closed'
  }

  #work(work: () => Promise<void>): void {
    this.#state = 'preparing'
    work()
      .then(() => {
        if (this.#isClosed) return
        this.#state = 'idle'
        this.#sendPackets()
      })
      .catch(() => this.#close())
  }

  /** No command is looked at before the server has accepted the client. */
  async #logIn(): Promise<void> {
    const end = await this.#answer('login')
    if (end?.is !== 'error') return
    this.#toClient(packet(end.sequence, end.payload))
    this.#close()
  }

  // -------------------------------------------------------------- from the client

  override _write(chunk: Buffer, _: BufferEncoding, done: () => void): void {
    this.#chunks.push(chunk)
    this.#available += chunk.length
    this.#takeMore = done
    this.#sendPackets()
  }

  override _final(done: () => void): void {
    this.#server.end()
    done()
  }

  /** Returns the client's first bytes in one buffer. */
  #peek(count: number): Buffer {
    if (this.#chunks[0]!.length < count) this.#chunks = [Buffer.concat(this.#chunks)]
    return this.#chunks[0]!.subarray(0, count)
  }

  #sendPackets(): void {
    while (this.#available >= HEADER_BYTES) {
      const header = this.#peek(HEADER_BYTES)
      const length = header.readUIntLE(0, 3)
      const isCommand = header[3] === 0 && !this.#isContinued && !this.#answers.wantsFile
      // The client waits, too, as it is not told that its bytes were taken.
      if (this.#state !== 'idle' && (isCommand || this.#state !== 'answering')) return
      const size = HEADER_BYTES + length
      if (this.#available < size) break
      const whole = this.#peek(size)
      if (this.#chunks[0]!.length === size) this.#chunks.shift()
      else this.#chunks[0] = this.#chunks[0]!.subarray(size)
      this.#available -= size
      if (length === 0 && !this.#isContinued) this.#answers.wantsFile = false
      this.#isContinued = length === PACKET_BYTES_MAX
      if (isCommand) this.#work(() => this.#runCommand(whole))
      else this.#server.write(whole)
    }
    const takeMore = this.#takeMore
    this.#takeMore = undefined
    if (takeMore === undefined) return
    if (this.#server.writableNeedDrain) this.#server.once('drain', takeMore)
    else takeMore()
  }

  /** @returns the packet for the server, and the statement that it runs or prepares */
  #read(whole: Buffer): { readonly sent: Buffer; readonly statement?: Statement | undefined } {
    const payload = whole.subarray(HEADER_BYTES)
    const [command] = payload
    if (command === EXECUTE) return { sent: whole, statement: this.#prepared.get(payload.readUInt32LE(1)) }
    if (command === COMMAND.closeStatement) this.#prepared.delete(payload.readUInt32LE(1))
    if (command === CHANGE_USER || command === RESET_CONNECTION) {
      this.#prepared.clear()
      this.#hasTableLocks = false
    }
    if (command !== COMMAND.query && command !== COMMAND.prepare) return { sent: whole }
    const hasAttributes = command === COMMAND.query && (this.#options.capabilities & CAPABILITY.queryAttributes) !== 0
    const offset = hasAttributes ? queryTextOffset(payload) : 1
    if (offset === undefined || payload.length === PACKET_BYTES_MAX) return { sent: whole, statement: UNKNOWN }
    const text = payload.toString('latin1', offset)
    const translated = translateConsistency(text)
    const changed = translated && Buffer.concat([payload.subarray(0, offset), Buffer.from(translated, 'latin1')])
    return { sent: changed ? packet(0, changed) : whole, statement: statementOf(text) }
  }

  async #runCommand(whole: Buffer): Promise<void> {
    const { gate } = this.#options
    const command = whole[HEADER_BYTES] ?? 0
    const { [command]: kind = 'single' } = ANSWERS
    const { sent, statement } = this.#read(whole)
    if (kind === null) return void this.#server.write(sent)
    if (statement?.unsupported !== undefined) return this.#toClient(packet(1, unsupported(statement.unsupported)))
    if (statement !== undefined && kind === 'results') {
      if (statement.changesSchema || (statement.calls.length > 0 && (await gate.changesSchema(statement.calls))))
        return this.#runInTurn(sent)
      const mayWait = !this.#hasLocks && !this.#hasTableLocks
      if (gate.isPaused && mayWait && statement.isLikelyWrite()) await gate.untilOpen()
    }
    const end = await this.#answer(kind, sent)
    if (end?.is === 'error') return this.#toClient(packet(end.sequence, await this.#translate(end.payload)))
    if (end?.statement !== undefined && statement !== undefined) this.#prepared.set(end.statement, statement)
    if (kind === 'results') this.#hasTableLocks = statement?.leavesTablesLocked ?? this.#hasTableLocks
    if (end?.inTransaction !== undefined) this.#hasLocks = end.inTransaction && statement?.isBegin !== true
  }

  async #runInTurn(sent: Buffer): Promise<void> {
    const { gate, sessionId } = this.#options
    let endTurn: EndTurn
    try {
      endTurn = await gate.beginTurn()
    } catch (error) {
      this.#toClient(packet(1, noTurn(messageOf(error))))
      // The rest of a long statement would follow.
      return this.#isContinued ? this.#close() : undefined
    }
    const held: Buffer[] = []
    this.#heldAnswer = held
    const end = await this.#answer('results', sent)
    this.#heldAnswer = undefined
    // The server goes on with a statement whose client is gone.
    if (end === undefined) await gate.untilEnded(sessionId)
    await endTurn()
    for (const bytes of held) this.#toClient(bytes)
    if (end?.is === 'error') this.#toClient(packet(end.sequence, await this.#translate(end.payload)))
    else this.#hasLocks = end?.inTransaction === true
  }

  // -------------------------------------------------------------- from the server

  /** @returns undefined if the connection has ended */
  async #answer(kind: AnswerKind, sent?: Buffer): Promise<AnswerEnd | undefined> {
    if (this.#isClosed) return undefined
    const ended = new Promise<AnswerEnd | undefined>((resolve) => {
      this.#onEnd = resolve
    })
    this.#answers.expect(kind)
    this.#state = 'answering'
    if (sent !== undefined) this.#server.write(sent)
    // The rest of a long statement may be waiting.
    if (this.#isContinued) this.#sendPackets()
    return ended
  }

  #receive(bytes: Buffer): void {
    try {
      for (let next = bytes; ; next = NOTHING) {
        const { passed, end } = this.#answers.read(next)
        if (end !== undefined) this.#heldAnswer?.push(passed)
        if (!this.#isOwnCommand && (end === undefined || this.#heldAnswer === undefined)) this.#toClient(passed)
        if (end === undefined) return
        this.#onEnd?.(end)
      }
    } catch {
      this.#close()
    }
  }

  #toClient(bytes: Buffer): void {
    if (bytes.length > 0 && !this.#isClosed && !this.push(bytes)) this.#server.pause()
  }

  override _read(): void {
    this.#server.resume()
  }

  /** @returns the error for the client @throws Error if the outcome of a commit is unknown, which ends the session */
  async #translate(error: Buffer): Promise<Buffer> {
    const { gate, capabilities } = this.#options
    const kind = groupErrorOf(error)
    switch (kind) {
      case 'conflict':
      case 'failed-commit':
        // A server that drops out of its group gives the same errors for commits that the others may have.
        if (!(await gate.isOnline())) throw new Error('the server has left its group')
        this.#hasLocks = false
        return kind === 'conflict' ? CONFLICT : error
      case 'paused': {
        const start = capabilities & CAPABILITY.queryAttributes ? [COMMAND.query, 0, 1] : [COMMAND.query]
        const rollback = Buffer.concat([Buffer.from(start), Buffer.from('ROLLBACK AND NO CHAIN NO RELEASE')])
        this.#isOwnCommand = true
        const end = await this.#answer('results', packet(0, rollback))
        this.#isOwnCommand = false
        if (end?.is !== 'done') throw new Error('the transaction was not rolled back')
        this.#hasLocks = false
        await gate.untilOpen()
        return SCHEMA_CONFLICT
      }
      case 'unsuitable':
        return UNSUITABLE_WRITE
      default:
        return error
    }
  }
}
