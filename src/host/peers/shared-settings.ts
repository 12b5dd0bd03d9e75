/** The settings that all hosts of a region must share, because any of them may become its active manager. */
import { createHash } from 'node:crypto'

const NAMES = [
  'BOREALIS_BACKUP_STORE',
  'BOREALIS_ACTIVITY_STREAMS',
  'BOREALIS_BUCKETS',
  'BOREALIS_EXPORT_FOLDERS',
  'BOREALIS_FUNCTIONS',
  'BOREALIS_NOTIFICATION_TARGETS',
  'BOREALIS_SMTP',
  'BOREALIS_SMTP_FROM',
  'BOREALIS_API_URL',
  'BOREALIS_ROOT_KEY',
  'BOREALIS_ROOT_KEY_COMMAND',
  'BOREALIS_KMS_KEY',
  'BOREALIS_DOMAIN',
  'BOREALIS_RECORD_FORMAT',
  'BOREALIS_KUBERNETES',
] as const

/** Hashes by name, as values may contain secrets. */
export type SettingHashes = Readonly<Record<string, unknown>>

const hashOf = (value = ''): string => createHash('sha256').update(value).digest('hex')

export const settingHashes = (env: NodeJS.ProcessEnv = process.env): SettingHashes =>
  Object.fromEntries(NAMES.map((name) => [name, hashOf(env[name])]))

/** @returns the names of the settings in which another host differs from this process */
export function differingSettings(other: SettingHashes): string[] {
  const own = settingHashes()
  return NAMES.filter((name) => name in other && other[name] !== own[name])
}
