/**
 * `borealis host recover`: continues a region on its last host, from that host's full copy. It is a restore of etcd (`restore.ts`)
 * with changed records, so it is decided by one write, and every later start completes it.
 */
import type { Home } from '../../host/home/home.ts'
import { freeBytesAt } from '../../host/home/space-reserve.ts'
import type { Machine } from '../../host/peers/machine.ts'
import { type Membership, readCredentials } from '../../host/peers/membership.ts'
import { connectToPeer } from '../../host/peers/peer-connection.ts'
import { PeerError } from '../../host/peers/peer-protocol.ts'
import { configuredStore } from '../../jobs/snapshots/backup-stores.ts'
import { accountId } from '../../records/accounts/account.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { machineList, machineOf, saveMachineList } from '../../records/machines/machine-records.ts'
import { readMaintenance, saveMaintenance } from '../../records/machines/maintenance-records.ts'
import { DEFAULT_NODE_OPTIONS } from '../../storage/context/node-options.ts'
import { sizeText } from '../../system/text/size-text.ts'
import { UserError } from '../../system/user-error.ts'
import { listNodes, removeNode } from '../../volume/records/fleet-nodes.ts'
import type { Registry } from '../../volume/registry/registry.ts'
import { SqliteRegistry } from '../../volume/registry/sqlite-registry.ts'
import { regionIdentity } from '../endpoints/region-names.ts'
import { RegionSecrets } from '../region-secrets.ts'
import { retireName } from '../storage/node-records.ts'
import { machineOf as machineOfNode } from '../storage/storage-layout.ts'
import { recoverClusters } from './recover-clusters.ts'
import { openNodes, unlockDataKeys } from './recover-nodes.ts'
import { storesToWatch, takeBackupStore } from './recover-store.ts'
import { readLostEtcd, recordDecision } from './restore.ts'
import { cellsOf, changeState, withCells } from './restore-plan.ts'

export interface RecoveryRequest {
  /** A backup of etcd; undefined: as for a restore. */
  readonly file: string | undefined
  /** The hosts that the operator confirms to be off; undefined: only shows the result. */
  readonly hostsOff: readonly string[] | undefined
  /** The clusters and volumes whose deletion the operator accepts. */
  readonly givenUp: readonly string[]
  /** Whether the operator accepts that the backup store cannot be watched. */
  readonly isStoreLost: boolean
}

type Say = (line: string) => void

/** A busy host must not be taken for a lost one. */
const ANSWER_MS_MAX = 10_000
const KEY_ANSWER_MS_MAX = 30_000
/** The lost hosts may have changed their membership after this one was cut off, and believe only a later one. */
const VERSION_MARGIN = 1_000_000

const namesOf = (machines: readonly Pick<Machine, 'name'>[]): string[] => machines.map(({ name }) => name)
const isSameSet = (a: readonly string[], b: readonly string[]): boolean =>
  new Set(a).symmetricDifference(new Set(b)).size === 0

/** A refusal is a response, too. */
async function responds(home: Home, machine: Machine): Promise<boolean> {
  try {
    ;(await connectToPeer(readCredentials(home), machine, 'removals', { timeoutMs: ANSWER_MS_MAX })).destroy()
    return true
  } catch (error) {
    if (!(error instanceof PeerError)) throw error
    return error.code !== 'NoAnswer'
  }
}

async function checkAlone(home: Home, others: readonly Machine[]): Promise<void> {
  const responses = await Promise.all(others.map((machine) => responds(home, machine)))
  const names = namesOf(others.filter((_, i) => responses[i]))
  if (names.length > 0)
    throw new UserError(
      `other hosts still respond (${names.join(', ')}), and may have later commits: start this host with borealis up, or use borealis host restore if etcd has no quorum`,
    )
}

function keepOnly(store: ControlStore, { self, version: ownVersion, machines: known }: Membership): Membership {
  const list = machineList(store.database)
  const own = list?.machines.find(({ name }) => name === self)
  if (list === undefined || own === undefined) throw new UserError(`these records do not have ${self}: use later ones`)
  const machines = [{ ...own, isManager: true, stage: 'active' as const }]
  const version = Math.max(ownVersion, list.version) + VERSION_MARGIN
  // Names up to this number are revoked.
  const joined = Math.max(list.joined, ...known.map(({ name }) => Number(name.split('-').at(-1))))
  saveMachineList(store.database, { version, joined, machines })
  return { version, self, machines: machines.map(machineOf) }
}

/** @returns the names of what cannot be recovered */
async function recoverData(home: Home, self: string, store: ControlStore, registry: Registry, say: Say) {
  const { region } = await regionIdentity(registry)
  const scratch = { control: String(store.database.location()), rootKey: home.rootKey }
  const secrets = new RegionSecrets({ home: scratch, store, region, say: () => {} })
  await secrets.open(KEY_ANSWER_MS_MAX)
  if (secrets.problem !== undefined) throw new UserError(secrets.problem)
  const records = { store, region, account: accountId(store.database), host: self, nowMs: Date.now() }
  const { own = [], others = [] } = Object.groupBy(await listNodes(registry), (node) =>
    machineOfNode(node) === self ? 'own' : 'others',
  )
  for (const node of others) {
    await retireName(registry, node)
    await removeNode(registry, node.node)
  }
  using closing = new DisposableStack()
  const nodes = openNodes(home, own, await unlockDataKeys(records, secrets, say), closing, say)
  const { notes, lost, neededBytes } = await recoverClusters(records, registry, nodes)
  for (const note of notes) say(note)
  const [needed, free] = [neededBytes + DEFAULT_NODE_OPTIONS.growthReserveBytes, freeBytesAt(home.zones)]
  if (free < needed)
    throw new UserError(
      `${home.zones} has ${sizeText(free)} free, and rebuilding the other copies needs ${sizeText(needed)}: enlarge that disk; nothing was changed`,
    )
  return lost
}

function checkConfirmed({ hostsOff, givenUp }: RecoveryRequest, others: readonly string[], lost: readonly string[]) {
  const needless = givenUp.filter((name) => !lost.includes(name))
  if (needless.length > 0)
    throw new UserError(`--give-up: ${needless.join(', ')} is not among what cannot be recovered; nothing was changed`)
  if (hostsOff !== undefined && isSameSet(givenUp, lost)) return
  const deletion = lost.length === 0 ? '' : ` --give-up ${lost.join()}, which deletes those and keeps their backups`
  throw new UserError(
    `nothing was changed. Make sure that the other hosts are off and stay off, then repeat the command with --hosts-off ${others.join()}${deletion}`,
  )
}

/** The caller holds the lock of the home, and no process of the host runs. @throws UserError, and has changed nothing then */
export async function decideRecovery(home: Home, membership: Membership, request: RecoveryRequest, say: Say) {
  const { self } = membership
  const others = membership.machines.filter(({ name }) => name !== self)
  if (others.length === 0)
    throw new UserError(`${self} is the only host of its region, so nothing has to be recovered: use borealis up`)
  if (request.hostsOff !== undefined && !isSameSet(request.hostsOff, namesOf(others)))
    throw new UserError(`--hosts-off must name all other hosts of the region: ${namesOf(others).join()}`)
  await checkAlone(home, others)
  const { backup, notes } = await readLostEtcd(home, membership, request.file)
  for (const note of notes) say(note)
  const registry = SqliteRegistry.open(':memory:')
  try {
    for (const [key, value] of cellsOf(backup.entries)) await registry.cas(key, 0, value)
    const plan = await changeState(home, backup, async (store) => {
      const remaining = keepOnly(store, membership)
      // The recovery needs failovers and rebuilds.
      if (readMaintenance(store.database).length > 0) saveMaintenance(store.database, [])
      const { database } = store
      const locations = storesToWatch(database, configuredStore())
      if (locations.length === 0)
        say('warning: the region has no shared backup store, so nothing shows whether the other hosts are only cut off')
      checkConfirmed(request, namesOf(others), await recoverData(home, self, store, registry, say))
      const takeover = {
        database,
        region: (await regionIdentity(registry)).hash,
        isStoreLost: request.isStoreLost,
        say,
      }
      for (const location of locations) await takeBackupStore(location, takeover)
      const cells = new Map<string, string>()
      for (const key of await registry.list('')) cells.set(key, (await registry.get(key))?.value ?? '')
      return { membership: remaining, entries: withCells(backup.entries, cells) }
    })
    await recordDecision(home, plan)
  } finally {
    registry.close()
  }
}
