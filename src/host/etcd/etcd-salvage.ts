/** Reads the content of etcd from the data of a member that has no quorum. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, cpSync, openSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { etcdAccessFrom } from '../../system/etcd/etcd-access-file.ts'
import { EtcdClient, EtcdError } from '../../system/etcd/etcd-client.ts'
import { killedWithParent } from '../../system/process/parent-death.ts'
import { UserError } from '../../system/user-error.ts'
import { type EtcdBackup, readBackup } from '../../volume/registry/real-etcd-backup.ts'
import { type Home, logFile } from '../home/home.ts'
import { memberFiles } from '../peers/etcd-member-folder.ts'
import { boundMachine } from '../peers/host-addresses.ts'
import { etcdClientUrl, etcdPeerUrl, type Machine } from '../peers/machine.ts'
import { peerFiles } from '../peers/membership.ts'
import { etcdArguments } from './etcd-options.ts'
import { ETCD_ENVIRONMENT, installEtcd } from './etcd-program.ts'

const START_MS_MAX = 120_000
const RETRY_MS = 100

async function freePort(host: string): Promise<number> {
  const server = createServer()
  await once(server.listen({ host, port: 0 }), 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

/**
 * Runs a cluster of one member on a copy of the data. It listens at other ports, so that no host takes it for the region's
 * etcd. The member must not be running. @throws UserError
 */
export async function readMemberData(home: Home, machine: Machine): Promise<EtcdBackup> {
  const { path: program } = await installEtcd(home.root)
  const copy = join(home.peers, 'etcd-copy')
  rmSync(copy, { recursive: true, force: true })
  cpSync(memberFiles(home).data, copy, { recursive: true })
  const bound = boundMachine(home, machine)
  const port = (await freePort(bound.address)) - 1
  const url = etcdClientUrl({ ...bound, port })
  const peerUrl = etcdPeerUrl({ ...bound, port: (await freePort(bound.address)) - 2 })
  const members = [{ name: machine.name, peerUrl: etcdPeerUrl(machine) }]
  const args = [
    ...etcdArguments(home, machine, { state: 'existing', members }),
    // The last value of an option counts.
    ...[`--data-dir=${copy}`, `--listen-client-urls=${url}`, `--listen-peer-urls=${peerUrl}`, '--force-new-cluster'],
  ]
  const logPath = logFile(home, 'etcd')
  const log = openSync(logPath, 'a', 0o600)
  const member = spawn(...killedWithParent([program, ...args]), {
    env: { ...ETCD_ENVIRONMENT, PATH: process.env.PATH },
    stdio: ['ignore', log, log],
  })
  closeSync(log)
  const ended = once(member, 'close')
  const endpoints = () => [etcdClientUrl({ ...machine, port })]
  const etcd = new EtcdClient({ ...etcdAccessFrom(peerFiles(home).etcd), endpoints })
  try {
    for (const endMs = performance.now() + START_MS_MAX; ; await pause(RETRY_MS)) {
      try {
        return await readBackup(etcd)
      } catch (cause) {
        if (!(cause instanceof EtcdError)) throw cause
        if (member.exitCode !== null || member.signalCode !== null || performance.now() > endMs)
          throw new UserError(`etcd cannot read its data (see ${logPath}): restore a backup`, { cause })
      }
    }
  } finally {
    etcd.close()
    member.kill('SIGKILL')
    await ended
    rmSync(copy, { recursive: true, force: true })
  }
}
