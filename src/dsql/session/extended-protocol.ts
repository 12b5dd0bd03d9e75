/**
 * Parse, Bind, Describe, Execute and Close. Those of queries are passed on without waiting, so that a pipeline stays one. The
 * backend never learns of a local statement; its responses wait for those of the earlier messages.
 */

import { protocolViolation } from '../../engine/postgres/wire/errors.ts'
import { FieldReader } from '../../engine/postgres/wire/fields.ts'
import {
  BIND_COMPLETE,
  CLOSE_COMPLETE,
  NO_DATA,
  NO_PARAMETERS,
  PARSE_COMPLETE,
} from '../../engine/postgres/wire/messages.ts'
import { sqlError } from '../rules/errors.ts'
import { errorOf, type Statement } from '../rules/statement.ts'
import type { StatementParser } from '../rules/statement-parser.ts'
import type { Backend } from './backend.ts'
import type { Purpose } from './session-transaction.ts'
import { describeLocal, type RunnerDependencies, type StatementRunner } from './statement-runner.ts'

/** A pipeline waits for the backend when this many of its messages, or of their bytes, are under way. */
const PIPELINE_MESSAGES_MAX = 1000
const PIPELINE_BYTES_MAX = 1024 * 1024

export const EMPTY_STATEMENT = { kind: 'empty', text: '', offset: 0 } as const satisfies Statement

export interface ProtocolDependencies extends Pick<RunnerDependencies, 'client' | 'transaction' | 'prepared'> {
  readonly parser: StatementParser
  readonly runner: StatementRunner
}

/** Reads the rest of a Bind message. @returns the format of the first column of the result */
function firstResultFormat(fields: FieldReader): number {
  fields.skip(2 * fields.uint16())
  const parameters = fields.uint16()
  if (parameters > 0)
    throw protocolViolation(`bind message supplies ${parameters} parameters, but the prepared statement requires 0`)
  return fields.uint16() === 0 ? 0 : fields.uint16()
}

export class ExtendedProtocol {
  readonly #dependencies: ProtocolDependencies

  constructor(dependencies: ProtocolDependencies) {
    this.#dependencies = dependencies
  }

  async parse(message: Buffer): Promise<void> {
    const { parser, prepared, transaction, runner } = this.#dependencies
    const fields = new FieldReader(message)
    const name = fields.name()
    if (name === '') prepared.delete(name)
    const parsed = await parser.parse(fields.text())
    if ('refusal' in parsed) throw errorOf(parsed.refusal)
    if (parsed.statements.length > 1)
      throw sqlError('42601', 'cannot insert multiple commands into a prepared statement')
    const statement = parsed.statements[0] ?? EMPTY_STATEMENT
    // The copy lets go of the chunk in which the message has arrived.
    const entry = { statement, parse: name === '' ? message : Buffer.from(message) }
    if (statement.kind !== 'query') {
      await this.#beforeLocal(statement)
      if (statement.kind === 'refused') throw errorOf(statement.refusal)
      prepared.add(name, entry)
      return this.#dependencies.client.write(PARSE_COMPLETE)
    }
    transaction.checkAccepts(statement)
    const backend = await this.#backend('prepare')
    for (const deleted of prepared.takeDeleted()) backend.release(deleted)
    prepared.add(name, entry)
    backend.prepare(name, entry.parse, { ...runner.relay(backend), onFailure: () => prepared.delete(name, entry) })
  }

  async bind(message: Buffer): Promise<void> {
    const { client, prepared, runner } = this.#dependencies
    const fields = new FieldReader(message)
    const [portalName, name] = [fields.name(), fields.name()]
    const { statement, parse } = prepared.get(name)
    if (statement.kind !== 'query') {
      await this.#beforeLocal(statement)
      prepared.addPortal(portalName, { statement, format: firstResultFormat(fields) })
      return client.write(BIND_COMPLETE)
    }
    const backend = await this.#backend('run')
    const portal = { statement, format: 0 }
    prepared.addPortal(portalName, portal)
    backend.ensurePrepared(name, parse)
    backend.send(message, { ...runner.relay(backend), onFailure: () => prepared.deletePortal(portalName, portal) })
  }

  async describe(message: Buffer): Promise<void> {
    const { client, prepared, runner } = this.#dependencies
    const { isStatement, name } = readTarget(message)
    const target = isStatement ? prepared.get(name) : prepared.portal(name)
    const { statement } = target
    if (statement.kind !== 'query') {
      await this.#beforeLocal(statement)
      if (isStatement) client.write(NO_PARAMETERS)
      return client.write(describeLocal(statement, 'format' in target ? target.format : 0) ?? NO_DATA)
    }
    const backend = await this.#backend('prepare')
    if ('parse' in target) backend.ensurePrepared(name, target.parse)
    backend.send(message, runner.relay(backend))
  }

  /** @param onLocal learns of a local statement before it runs, because its errors have positions within it */
  async execute(message: Buffer, onLocal: (statement: Statement) => void): Promise<void> {
    const { prepared, runner, transaction } = this.#dependencies
    const name = new FieldReader(message).name()
    const { statement } = prepared.portal(name)
    if (statement.kind === 'query') return runner.execute(await this.#backend('run'), statement, message)
    await transaction.settle()
    prepared.deletePortal(name)
    onLocal(statement)
    await runner.runLocal(statement)
  }

  async close(message: Buffer): Promise<void> {
    const { client, prepared, transaction } = this.#dependencies
    const { isStatement, name } = readTarget(message)
    await transaction.settle()
    if (isStatement) prepared.delete(name)
    else if (prepared.deletePortal(name)?.statement.kind === 'query') await transaction.closePortal(message)
    client.write(CLOSE_COMPLETE)
  }

  async #beforeLocal(statement: Statement): Promise<void> {
    await this.#dependencies.transaction.settle()
    this.#dependencies.transaction.checkAccepts(statement)
  }

  /** Returns the backend in an open block: even Parse and Bind read the catalog, and can run functions. */
  async #backend(purpose: Purpose): Promise<Backend> {
    const { transaction } = this.#dependencies
    const backend = await transaction.backend(purpose)
    if (backend.pendingRequests <= PIPELINE_MESSAGES_MAX && backend.unsentBytes <= PIPELINE_BYTES_MAX) return backend
    await transaction.settle()
    return transaction.backend(purpose)
  }
}

/** Reads Describe or Close. */
function readTarget(message: Buffer): { readonly isStatement: boolean; readonly name: string } {
  const fields = new FieldReader(message)
  const kind = fields.letter()
  if (kind !== 'S' && kind !== 'P') throw protocolViolation(`invalid message subtype ${kind.charCodeAt(0)}`)
  return { isStatement: kind === 'S', name: fields.name() }
}
