/** `borealis host join`: makes an empty home a host of a region, and starts it. */

import { existsSync, mkdirSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { DEFAULT_ENGINE } from '../../engine/engines.ts'
import { checkRoutingSettings } from '../../host/clients/host-routing.ts'
import { installCurrentEtcd } from '../../host/etcd/etcd-program.ts'
import { checkExternalEtcd } from '../../host/etcd/external-etcd.ts'
import { createRegistryPointer } from '../../host/etcd/registry-place.ts'
import { createHome, type Home } from '../../host/home/home.ts'
import { mountingCommand } from '../../host/home/mount-check.ts'
import { copyPreparedEngines } from '../../host/home/prepared-engines.ts'
import { RememberedSettings, unsetDisabled } from '../../host/home/remembered-settings.ts'
import { checkSpace } from '../../host/home/space-check.ts'
import { createHostKey } from '../../host/peers/host-certificates.ts'
import { type Invitation, parseToken } from '../../host/peers/invitation.ts'
import { readMembership, writeCredentials, writeMembership } from '../../host/peers/membership.ts'
import { connectToJoin } from '../../host/peers/peer-connection.ts'
import { settingHashes } from '../../host/peers/shared-settings.ts'
import { checkBackupStore } from '../../host/store-check/store-check.ts'
import { writeHostStage } from '../../instance/failure-detection/host-stage.ts'
import { RECORD_FORMAT } from '../../protocol/record.ts'
import { ask, askOver } from '../../region/commands/control-socket.ts'
import { lockHome } from '../../region/home-lock.ts'
import { checkPorts } from '../../region/hosts/own-address.ts'
import type { JoinAnswer, JoinRequest } from '../../region/messages/host-messages.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/host.ts'
import { parseListenAddress, parseMemory } from '../input/arguments.ts'
import { parseZone } from '../input/zone-option.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { startDetached } from '../up/up-detached.ts'
import type { Inputs } from '../usage/definition.ts'
import { parseHostPlace } from './host-place.ts'

function checkEmpty(home: Home): void {
  const self = readMembership(home)?.self
  if (self === undefined && !existsSync(home.control)) return
  const content = self === undefined ? 'a region' : `the data of ${self}`
  throw new UserError(`${home.root} has ${content} already: choose another BOREALIS_HOME, or delete that directory`)
}

/** The manager then checks that it is the region's store. @throws UserError */
async function checkStore(): Promise<Pick<JoinRequest, 'backupStore'>> {
  if (!process.env.BOREALIS_BACKUP_STORE) return {}
  const backupStore = await checkBackupStore()
  if (backupStore.problem !== null) throw new UserError(`this host cannot use the backup store: ${backupStore.problem}`)
  return { backupStore }
}

/** Asks the region to admit this machine, and stores what it needs to start. */
async function register(
  home: Home,
  invitation: Invitation,
  place: Pick<JoinRequest, 'address' | 'port' | 'zone' | 'isEtcdExternal' | 'backupStore' | 'etcdVersion' | 'replaces'>,
): Promise<JoinAnswer> {
  const mountProblem = await mountingCommand(home).then(() => null, messageOf)
  const { key, publicKey } = createHostKey()
  const region = await connectToJoin(invitation.authorityHash, invitation).catch((cause: unknown) => {
    throw new UserError(`the region cannot be reached: ${messageOf(cause)}`, { cause })
  })
  const { secret } = invitation
  const request = {
    ...place,
    secret,
    publicKey,
    mountProblem,
    hasPresets: true,
    hasDnsNames: true,
    recordFormat: RECORD_FORMAT,
    nowMs: Date.now(),
    settings: settingHashes(),
  }
  const answer = await askOver(region, 'join', request, print, 'the region has not responded: try again')
  region.destroy()
  if (answer.isInFolders) mkdirSync(home.databases, { mode: 0o711, recursive: true })
  createRegistryPointer(home)
  writeHostStage(home.root, answer.stage ?? 'dedicated')
  writeCredentials(home, { key, certificate: answer.certificate, authorityCertificate: answer.authorityCertificate })
  writeMembership(home, answer.membership)
  return answer
}

/** Makes the home that of a new host, without starting it. @throws UserError */
export async function joinRegion(
  home: Home,
  invitation: Invitation,
  place: Pick<JoinRequest, 'address' | 'port' | 'zone' | 'replaces'>,
): Promise<JoinAnswer> {
  checkEmpty(home)
  await checkPorts(place)
  const isEtcdExternal = await checkExternalEtcd('joining')
  unsetDisabled(process.env)
  const access = await checkStore()
  createHome(home)
  checkSpace(home, [])
  await copyPreparedEngines(home, print)
  const lock = lockHome(home)
  const answer = await Promise.resolve(isEtcdExternal ? undefined : installCurrentEtcd(home.root))
    .then((etcd) =>
      register(home, invitation, { ...place, ...access, isEtcdExternal, ...(etcd && { etcdVersion: etcd.version }) }),
    )
    .finally(() => lock.release())
  RememberedSettings.recall(home).save()
  return answer
}

export async function join(home: Home, { positionals: [token], values }: Inputs<typeof definition>['join']) {
  checkRoutingSettings(home)
  const invitation = parseToken(token === '-' ? await text(process.stdin) : token)
  const place = {
    ...parseHostPlace(values.address, values.port),
    zone: parseZone(values.zone) ?? null,
    replaces: values.replace,
  }
  const listen = values.listen === undefined ? undefined : parseListenAddress(values.listen)
  const memoryMib = parseMemory(values['memory-mib'])
  const { membership, notes } = await joinRegion(home, invitation, place)
  if (values['no-start']) {
    for (const note of notes) print(`note: ${note}`)
    return print(`${membership.self} is registered, and joins when it starts: ${COMMAND} up`)
  }
  print(`starting ${membership.self}`)
  const demo = { demo: false, engine: DEFAULT_ENGINE.shortName, readers: 0 }
  await startDetached({ home, ...demo, copies: undefined, listen, nodeSettings: [], memoryMib })
  await ask(home, 'joined', { host: membership.self }, print)
  print(`${membership.self} has joined; copies of the data and readers move to it while databases run`)
  for (const note of notes) print(`note: ${note}`)
}
