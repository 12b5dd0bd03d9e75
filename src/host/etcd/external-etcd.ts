/** Checks an etcd that the user runs, before a region depends on it and before managers maintain it. */
import { etcdAccessOf } from '../../system/etcd/etcd-access-file.ts'
import { type CallOptions, EtcdClient, EtcdError } from '../../system/etcd/etcd-client.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { STATE_KEY } from '../../volume/registry/etcd-cells.ts'
import { externalEtcdSettings } from '../peers/etcd-access.ts'

/** The limit of a cell of the registry. etcd's default limit of a request is 1.5 MiB. */
const CELL_BYTES_MAX = 4 << 20
const PROBE_KEY = 'probe'

/** All keys of a region begin with one of these. */
const OWN_PREFIXES = ['registry/', 'control/', 'manager/']

export const SHARED_ETCD =
  'the etcd of BOREALIS_ETCD_URLS has keys of another program, so managers do not compact, defragment or disarm it'

export async function hasForeignKeys(etcd: EtcdClient, options?: CallOptions): Promise<boolean> {
  const apply = ['', ...OWN_PREFIXES].map((prefix) => ({ range: { prefix, limit: 1, keysOnly: true } }))
  const [all = 0, ...own] = (await etcd.txn({ apply }, options)).pages.map(({ count }) => count)
  return all > own.reduce((sum, count) => sum + count, 0)
}

async function checkEmpty(etcd: EtcdClient): Promise<void> {
  const { count, entries } = await etcd.range({ prefix: '', limit: 1, keysOnly: true })
  if (count === 0) return
  throw new UserError(
    `the etcd of BOREALIS_ETCD_URLS must be empty, and serve this region only; its first key of ${count} is ${JSON.stringify(entries[0]?.key)}`,
  )
}

async function checkInUse(etcd: EtcdClient): Promise<void> {
  if ((await etcd.get(STATE_KEY)) === undefined)
    throw new UserError('the etcd of BOREALIS_ETCD_URLS has no records of a region: set it as on the other hosts')
}

/** Sends a write whose condition fails, so that nothing is stored. */
async function checkRequestSize(etcd: EtcdClient): Promise<void> {
  try {
    const apply = [{ put: PROBE_KEY, value: Buffer.alloc(CELL_BYTES_MAX) }]
    await etcd.txn({ when: [{ key: PROBE_KEY, value: PROBE_KEY }], apply })
  } catch (cause) {
    if (!(cause instanceof EtcdError) || cause.code !== 'Refused') throw cause
    throw new UserError(`the etcd of BOREALIS_ETCD_URLS needs --max-request-bytes=8388608: ${cause.message}`, { cause })
  }
}

/**
 * Does nothing unless the settings name an etcd. Changes nothing there.
 * @param use `founding`: the region's records will be moved there. `joining`: they should be there already
 * @returns whether the settings name one @throws UserError
 */
export async function checkExternalEtcd(use: 'founding' | 'joining', environment = process.env): Promise<boolean> {
  const settings = externalEtcdSettings(environment)
  if (settings === undefined) return false
  const etcd = new EtcdClient(etcdAccessOf(() => settings))
  try {
    if (use === 'joining') await checkInUse(etcd)
    else await checkEmpty(etcd).then(() => checkRequestSize(etcd))
    return true
  } catch (cause) {
    if (cause instanceof UserError) throw cause
    throw new UserError(`the etcd of BOREALIS_ETCD_URLS cannot be used: ${messageOf(cause)}`, { cause })
  } finally {
    etcd.close()
  }
}
