/** The root key and the environment of a region that is restored. */
import { closeSync, existsSync, mkdirSync, openSync, readSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Home } from '../../host/home/home.ts'
import { differingSettings, type SettingHashes } from '../../host/peers/shared-settings.ts'
import { configuredRegion } from '../../records/names/region-name.ts'
import { configuredRootKey, parseRootKey } from '../../services/keys/root-key.ts'
import { writeDurably } from '../../system/files/secret-file.ts'
import { decodeUserText } from '../../system/text/user-text.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { nameSettings } from '../endpoints/region-names.ts'
import type { RestoreMarker } from './restore-marker.ts'

/** A key has 44 characters. */
const KEY_FILE_BYTES_MAX = 4096
const RECOVERY_KEY = /^[\w-]{48}$/

/** Reads pipes too. */
function readStart(path: string): Buffer {
  const bytes = Buffer.alloc(KEY_FILE_BYTES_MAX)
  const file = openSync(path, 'r')
  try {
    let length = 0
    for (let count = 1; count > 0 && length < bytes.length; length += count)
      count = readSync(file, bytes, length, bytes.length - length, null)
    return bytes.subarray(0, length)
  } finally {
    closeSync(file)
  }
}

/** @throws UserError */
function readKeyFile(path: string): Buffer {
  let text: string
  try {
    text = decodeUserText(readStart(path)).trim()
  } catch (cause) {
    throw new UserError(`--key-file ${path} cannot be read: ${messageOf(cause)}`, { cause })
  }
  if (RECOVERY_KEY.test(text))
    throw new UserError(
      `${path} has a recovery key, but the records of a region need its root key, by default region/root.key in the lost home. With the recovery key, borealis restore brings back single clusters`,
    )
  try {
    return parseRootKey(text, path)
  } catch (cause) {
    throw new UserError(`${path} is not a root key, which is one line of 44 characters`, { cause })
  }
}

/** Returns the file from which the region reads its root key; undefined if a command prints it. */
export const rootKeyFile = (home: Home): string | undefined =>
  process.env.BOREALIS_ROOT_KEY_COMMAND ? undefined : process.env.BOREALIS_ROOT_KEY || home.rootKey

/** @param path the option `--key-file` @throws UserError if the region would start with another key; KeyError */
export async function readRootKey(home: Home, path: string | undefined): Promise<Buffer> {
  const given = path === undefined ? undefined : readKeyFile(path)
  const source = configuredRootKey(home.rootKey)
  const file = rootKeyFile(home)
  const configured = file === undefined || existsSync(file) ? await source.read() : undefined
  if (given !== undefined && configured?.equals(given) === false)
    throw new UserError(
      `${file ?? 'BOREALIS_ROOT_KEY_COMMAND'} has another root key than ${path}: use only one of them`,
    )
  const key = given ?? configured
  if (key === undefined) throw new UserError('the root key of the lost region is missing: use --key-file FILE')
  return key
}

/** Puts the key where the region looks for it. */
export function installRootKey(home: Home, key: Buffer): void {
  const file = rootKeyFile(home)
  if (file === undefined || existsSync(file)) return
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
  writeDurably(file, `${key.toString('base64')}\n`, 0o600)
}

/** @throws UserError if a variable would change the endpoint names */
export function checkNameSettings({ region, domain }: RestoreMarker['names']): void {
  if ((configuredRegion(process.env) ?? region) !== region)
    throw new UserError(`BOREALIS_REGION must be ${region}, the name of the lost region, or unset`)
  if (process.env.BOREALIS_DOMAIN?.trim() && nameSettings().domain !== domain)
    throw new UserError(`BOREALIS_DOMAIN must be ${domain}, or all endpoint names would change`)
}

/**
 * Sets the variables that the restored region needs in this process, from which it inherits them.
 * @returns the assignments that later starts need too; the home remembers the store
 * @throws UserError as `checkNameSettings`
 */
export function adoptEnvironment({ store, names }: RestoreMarker): string[] {
  checkNameSettings(names)
  const { env } = process
  const hasDomain = nameSettings().domain === names.domain
  env.BOREALIS_BACKUP_STORE ||= store
  if (hasDomain) return []
  env.BOREALIS_DOMAIN = names.domain
  return [`BOREALIS_DOMAIN='${names.domain}'`]
}

/** Lists the variables that had other values in the lost region, except for those that the restore has verified. */
export const changedSettings = (lost: SettingHashes): string[] =>
  differingSettings(lost).filter((name) => !/^BOREALIS_(?:BACKUP_STORE|DOMAIN|ROOT_KEY)/.test(name))
