/**
 * Backs up all keys of etcd, and restores them so that the versions of the registry keep rising. A backup is JSON,
 * compressed with gzip, whose checksum detects damage.
 */
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import { VolumeError } from '../../protocol/errors.ts'
import type { EtcdClient } from '../../system/etcd/etcd-client.ts'
import { fields, integer, list, parseJson, text } from '../../system/text/json-fields.ts'
import { formatState, inBatches, parseState, STATE_KEY } from './etcd-cells.ts'
import { applyIfUnchanged, putState } from './real-registry-move.ts'

const FORMAT = 1
/** Few, because the values of the control plane are large. */
const PAGE_KEYS = 64

/** Added to the highest version in a backup in case the clock is wrong: a year of 30,000 changes a second. */
const VERSION_MARGIN = 2 ** 40
/** Far more than etcd can write. Versions remain safe integers until the year 2255. */
const VERSIONS_PER_MS = 1000

export interface EtcdBackup {
  readonly createdMs: number
  /** The highest version that the registry had given out. */
  readonly versionMax: number
  /** Ordered by their last change, so a key that refers to others is restored after them. */
  readonly entries: readonly { readonly key: string; readonly value: Buffer }[]
}

/** Reads all keys at one revision, except those with a lease. @throws EtcdError, VolumeError */
export async function readBackup(etcd: EtcdClient): Promise<EtcdBackup> {
  const { entries, revision } = await etcd.rangeAll({ prefix: '', limit: PAGE_KEYS })
  const entry = entries.find(({ key }) => key === STATE_KEY)
  const state = entry && parseState(entry)
  if (state?.phase !== 'open') throw new VolumeError('Conflict', 'etcd has no complete registry to back up')
  const kept = entries.filter((each) => each !== entry && each.lease === undefined)
  return {
    createdMs: Date.now(),
    versionMax: state.offset + revision,
    entries: kept.sort((a, b) => a.modRevision - b.modRevision),
  }
}

export function packBackup({ createdMs, versionMax, entries }: EtcdBackup): Promise<Buffer> {
  const encoded = entries.map(({ key, value }) => ({ key, value: value.toString('base64') }))
  return promisify(gzip)(JSON.stringify({ format: FORMAT, createdMs, versionMax, entries: encoded }))
}

/** @throws Error for anything but an intact backup */
export async function unpackBackup(bytes: Uint8Array): Promise<EtcdBackup> {
  const json = parseJson((await promisify(gunzip)(bytes)).toString(), 'backup')
  const raw = fields(json, 'backup', ['format', 'createdMs', 'versionMax', 'entries'])
  if (raw.format !== FORMAT) throw new VolumeError('UnsupportedFormat', 'a later version of Borealis has written it')
  return {
    createdMs: integer(raw.createdMs, 'createdMs'),
    versionMax: integer(raw.versionMax, 'versionMax'),
    entries: list(raw.entries, 'entries', (each, path) => {
      const { key, value } = fields(each, path, ['key', 'value'])
      return {
        key: text(key, `${path}.key`),
        value: Buffer.from(value === '' ? '' : text(value, `${path}.value`), 'base64'),
      }
    }),
  }
}

/**
 * Loads a backup into an etcd without a registry, and opens the registry last. Repeatable until then.
 *
 * The versions that were given out after the backup are unknown, and so are earlier restores of it. The offset therefore
 * comes from the clock, which advances faster than versions do.
 * @throws EtcdError; VolumeError `Conflict`
 */
export async function loadBackup(etcd: EtcdClient, { versionMax, entries }: EtcdBackup): Promise<void> {
  const earlier = await etcd.get(STATE_KEY)
  if (earlier !== undefined && parseState(earlier).phase === 'open')
    throw new VolumeError('Conflict', 'etcd has a registry, which a restore does not replace')
  await applyIfUnchanged(etcd, earlier, [putState({ phase: 'loading', offset: 0 })])
  const state = await etcd.get(STATE_KEY)
  const open = { phase: 'open', offset: Math.max(versionMax + VERSION_MARGIN, Date.now() * VERSIONS_PER_MS) } as const
  const transactions = [
    // An interrupted restore may have left keys of another backup.
    [{ deleteRange: ['\0', STATE_KEY] }, { deleteRange: [`${STATE_KEY}\0`, '\u{10ffff}'] }] as const,
    ...inBatches(entries.map(({ key, value }) => ({ put: key, value }))),
    [putState(open)],
  ]
  for (const apply of transactions) {
    const isOurs = state !== undefined && parseState(state).phase === 'loading'
    if (isOurs && (await applyIfUnchanged(etcd, state, apply))) continue
    // The answer to the last transaction may have been lost.
    if ((await etcd.get(STATE_KEY))?.value.toString() === formatState(open)) return
    throw new VolumeError('Conflict', 'another process is loading etcd')
  }
}
