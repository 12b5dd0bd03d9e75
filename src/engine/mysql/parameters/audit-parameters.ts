/** Aurora's parameters for the audit log. The server does not know them: its general log is converted (`../logs/general-log.ts`). */
import type { EnginePaths } from '../../interface/database-engine.ts'
import { GLOBAL_RPO } from '../../interface/global-database.ts'
import { listItems, type ParameterDefinition } from '../../interface/parameter-definition.ts'
import { AUDIT_EVENTS } from '../logs/audit-log.ts'
import type { AuditedLogSettings } from '../logs/general-log.ts'
import { discardedLog, generalLog } from '../logs/log-files.ts'
import { isProxyParameter } from '../proxy/proxy-settings.ts'

const PREFIX = 'server_audit_'
const USERS_CHARS_MAX = 1024

type AuditParameter = Pick<ParameterDefinition, 'name' | 'description' | 'dataType' | 'allowedValues' | 'defaultValue'>

const users = (name: string, description: string): AuditParameter => ({
  ...{ name: PREFIX + name, description, dataType: 'string', allowedValues: null, defaultValue: null },
})

const PARAMETERS: readonly AuditParameter[] = [
  {
    name: `${PREFIX}events`,
    description: 'The events in the audit log.',
    dataType: 'list',
    allowedValues: AUDIT_EVENTS.join(','),
    defaultValue: null,
  },
  users('excl_users', 'Users whose statements are not in the audit log, separated by commas.'),
  users('incl_users', 'The only users whose statements are in the audit log, separated by commas.'),
  {
    name: `${PREFIX}logging`,
    description: 'Writes an audit log of the events in server_audit_events.',
    dataType: 'boolean',
    allowedValues: '0,1,OFF,ON',
    defaultValue: '0',
  },
]

export const AUDIT_PARAMETERS: readonly ParameterDefinition[] = PARAMETERS.map((parameter) => ({
  ...parameter,
  ...{ applyType: 'dynamic', fixed: null, source: 'engine-default', level: 'cluster' },
  ...{ sameOnAllInstances: false, isAuroraOnly: true },
  valueProblem: (value) => (value.length > USERS_CHARS_MAX ? `at most ${USERS_CHARS_MAX} characters` : undefined),
}))

type Parameters = Readonly<Record<string, string>>

export const isOn = (value = ''): boolean => /^(?:ON|1|YES|TRUE)$/i.test(value)

const isAuroraParameter = (name: string): boolean =>
  name.startsWith(PREFIX) || isProxyParameter(name) || name === GLOBAL_RPO

/** `EngineKind.parameters.settingsFromAurora` */
export const auditSettings = (values: ReadonlyMap<string, string>): Parameters =>
  Object.fromEntries([...values].filter(([name]) => isAuroraParameter(name)))

/** Returns the parameters without Aurora's parameters. */
export const ownParameters = (parameters: Parameters): Parameters =>
  Object.fromEntries(Object.entries(parameters).filter(([name]) => !isAuroraParameter(name)))

/** undefined: the audit log is off */
export function auditedLogSettings(parameters: Parameters): AuditedLogSettings | undefined {
  const list = (name: string): ReadonlySet<string> => new Set(listItems(parameters[PREFIX + name] ?? ''))
  const events = list('events')
  if (!isOn(parameters[`${PREFIX}logging`]) || events.size === 0) return undefined
  return {
    audit: { events, includedUsers: list('incl_users'), excludedUsers: list('excl_users') },
    keepsTables: /\bTABLE\b/i.test(parameters.log_output ?? ''),
  }
}

/**
 * The beginning of `general_log_file` while the audit log is on, which `mysql.rds_rotate_general_log` checks. It does not change the
 * path.
 */
export const AUDITED = '/./'

/** The server's own parameters. It writes its general log if users want that log or the audit log. */
export function serverParameters(parameters: Parameters, { run, logs }: EnginePaths): Parameters {
  const own = ownParameters(parameters)
  if (auditedLogSettings(parameters) === undefined) return { ...own, general_log_file: generalLog(logs) }
  const { log_output: output = 'FILE' } = own
  const destinations = /\bTABLE\b/i.test(output) ? output : /NONE/i.test(output) ? 'TABLE' : `${output},TABLE`
  const file = isOn(parameters.general_log) ? generalLog(logs) : discardedLog(run)
  return { ...own, general_log: 'ON', log_output: destinations, general_log_file: AUDITED + file.slice(1) }
}
