/** Commands that a running instance accepts. */

import type { ClientAccess } from '../../engine/interface/client-access.ts'
import type { ClusterMember, EngineCredentials } from '../../engine/interface/database-engine.ts'
import { CRASHES, type Crash, type ReplicationStall } from '../../engine/interface/fault-request.ts'
import type { SqlAnswer } from '../../engine/interface/sql-request.ts'
import type { GroupCommand } from '../../engine/interface/writer-group.ts'
import { fields, integer, list, oneOf, record, text } from '../../system/text/json-fields.ts'
import { accessField } from './access-messages.ts'
import { type CapacityTarget, capacityField } from './capacity-messages.ts'
import { type DsqlSettings, dsqlField } from './dsql-messages.ts'
import { type GlobalUpdate, globalField } from './global-messages.ts'
import { groupCommandField } from './group-messages.ts'
import { type LeaseSettings, leaseField } from './lease-messages.ts'
import { grantField, type PrimaryLeaseGrant } from './primary-lease-messages.ts'
import { type WriterSettings, writerSettingsField } from './promotion-messages.ts'
import { type Address, addressField, parametersField } from './settings-file.ts'

export type InstanceCommand =
  /**
   * Stops the instance. With `handsOver`, another instance opens the volume next: the engine is killed, unless its recovery
   * would lose data.
   */
  | { readonly do: 'stop'; readonly handsOver?: boolean }
  /** Replaces the file server by one with the code that is on disk now. */
  | { readonly do: 'replace' }
  /** Requests a checkpoint from a writer that reports `longReplay`. */
  | { readonly do: 'checkpoint' }
  /** Makes a reader replicate from another writer, without a restart. */
  | { readonly do: 'follow'; readonly primary: Address | null }
  /** Makes a reader the writer, without a restart. Its report has the new run when that is done. */
  | { readonly do: 'promote'; readonly settings: WriterSettings }
  /** Sets new certificates, and optionally new parameters. Those that need no restart take effect at once. */
  | {
      readonly do: 'configure'
      readonly certificate: string
      readonly key: string
      readonly authorityCertificate?: string
      readonly readerCredentials?: EngineCredentials
      readonly tokenPassword?: string
      readonly parameters?: Readonly<Record<string, string>>
      readonly dsql?: DsqlSettings
    }
  /**
   * Sets the master user's password; for a writer. Engines that can have two passwords accept `previous` as well. The report
   * contains `id` when it is done.
   */
  | {
      readonly do: 'login'
      readonly name: string
      readonly password: string
      readonly previous?: string
      readonly id?: string
    }
  /** Sets the members of the cluster, which SQL functions return. Without `global`, it is in no global database. */
  | { readonly do: 'topology'; readonly members: readonly ClusterMember[]; readonly global?: GlobalUpdate }
  /** Switches the storage lease on, or off with null. Can be repeated when more is known about earlier writers. */
  | { readonly do: 'lease'; readonly lease: LeaseSettings | null }
  /** Extends the primary lease of a global cluster, or releases the writer from it. */
  | { readonly do: 'primary-lease'; readonly grant: PrimaryLeaseGrant }
  /** Changes what clients may do. The report has its revision when the engine enforces it. */
  | { readonly do: 'access'; readonly access: ClientAccess }
  /** Sets the capacities between which a serverless instance scales. */
  | { readonly do: 'capacity'; readonly target: CapacityTarget }
  /** Lets the base of a DSQL cluster apply the journal up to its present end. The report contains `id` when it is done. */
  | { readonly do: 'catch-up'; readonly id: string }
  /** Gives the server of a multi-master cluster an order. */
  | { readonly do: 'group'; readonly command: GroupCommand }
  /** Fault injection. */
  | { readonly do: 'crash'; readonly what: Crash }
  /** Fault injection, for readers. */
  | ({ readonly do: 'stall' } & ReplicationStall)
  /** Answers a request of SQL. */
  | ({ readonly do: 'taken'; readonly id: string } & SqlAnswer)

/** Returns the command that answers a request of SQL. Instances of released versions know it as `taken`. */
export const answerRequest = (id: string, answer: SqlAnswer): InstanceCommand => ({ do: 'taken', id, ...answer })

const COMMANDS = [
  'stop',
  'replace',
  'checkpoint',
  'follow',
  'promote',
  'configure',
  'login',
  'topology',
  'lease',
  'primary-lease',
  'access',
  'capacity',
  'group',
  'catch-up',
  'crash',
  'stall',
  'taken',
] as const

/** Checks only the name; the engine checks the rest. @throws SystemError `InvalidField` */
function parseMember(raw: unknown, path: string): ClusterMember {
  text(record(raw, path).name, `${path}.name`)
  return raw as ClusterMember
}

function credentialsField(raw: unknown, path: string): EngineCredentials {
  const { certificate, key } = record(raw, path)
  return { certificate: text(certificate, `${path}.certificate`), key: text(key, `${path}.key`) }
}

/** @throws SystemError `InvalidField` unless it is a command */
export function parseCommand(raw: unknown): InstanceCommand {
  const path = 'command'
  const what = oneOf(record(raw, path).do, `${path}.do`, COMMANDS)
  switch (what) {
    case 'stop':
      return record(raw, path).handsOver === true ? { do: what, handsOver: true } : { do: what }
    case 'replace':
    case 'checkpoint':
      return { do: what }
    case 'follow': {
      const { primary } = fields(raw, path, ['do', 'primary'])
      return { do: what, primary: primary === null ? null : addressField(primary, `${path}.primary`) }
    }
    case 'promote':
      return { do: what, settings: writerSettingsField(record(raw, path).settings, `${path}.settings`) }
    case 'configure': {
      const optional = ['authorityCertificate', 'readerCredentials', 'tokenPassword', 'parameters', 'dsql'] as const
      const given = fields(raw, path, ['do', 'certificate', 'key'], optional)
      const { authorityCertificate: authority, readerCredentials: reader, tokenPassword, parameters } = given
      return {
        do: what,
        ...credentialsField(given, path),
        ...(authority === undefined ? {} : { authorityCertificate: text(authority, `${path}.authorityCertificate`) }),
        ...(reader === undefined ? {} : { readerCredentials: credentialsField(reader, `${path}.readerCredentials`) }),
        ...(tokenPassword === undefined ? {} : { tokenPassword: text(tokenPassword, `${path}.tokenPassword`) }),
        ...(parameters === undefined ? {} : { parameters: parametersField(parameters, `${path}.parameters`) }),
        ...(given.dsql === undefined ? {} : { dsql: dsqlField(given.dsql, `${path}.dsql`) }),
      }
    }
    case 'login': {
      const { name, password, previous, id } = fields(raw, path, ['do', 'name', 'password'], ['previous', 'id'])
      return {
        do: what,
        name: text(name, `${path}.name`),
        password: text(password, `${path}.password`),
        ...(previous === undefined ? {} : { previous: text(previous, `${path}.previous`) }),
        ...(id === undefined ? {} : { id: text(id, `${path}.id`) }),
      }
    }
    case 'topology': {
      const { members, global } = fields(raw, path, ['do', 'members'], ['global'])
      const update = global === undefined ? {} : { global: globalField(global, `${path}.global`) }
      return { do: what, members: list(members, `${path}.members`, parseMember), ...update }
    }
    case 'lease': {
      const { lease } = fields(raw, path, ['do', 'lease'])
      return { do: what, lease: lease === null ? null : leaseField(lease, `${path}.lease`) }
    }
    case 'primary-lease':
      return { do: what, grant: grantField(record(raw, path).grant, `${path}.grant`) }
    case 'access':
      return { do: what, access: accessField(record(raw, path).access, `${path}.access`) }
    case 'capacity':
      return { do: what, target: capacityField(record(raw, path).target, `${path}.target`) }
    case 'catch-up':
      return { do: what, id: text(record(raw, path).id, `${path}.id`) }
    case 'group':
      return { do: what, command: groupCommandField(record(raw, path).command, `${path}.command`) }
    case 'crash':
      return { do: what, what: oneOf(record(raw, path).what, `${path}.what`, CRASHES) }
    case 'stall': {
      const { percent, seconds } = fields(raw, path, ['do', 'percent', 'seconds'])
      return {
        do: what,
        percent: integer(percent, `${path}.percent`, 0, 100),
        seconds: integer(seconds, `${path}.seconds`, 1),
      }
    }
    case 'taken': {
      const { id, problem, result } = fields(raw, path, ['do', 'id'], ['problem', 'result'])
      return {
        do: what,
        id: text(id, `${path}.id`),
        problem: problem === undefined || problem === null ? null : text(problem, `${path}.problem`),
        ...(result === undefined ? {} : { result: text(result, `${path}.result`) }),
      }
    }
  }
}
