/** `borealis kubernetes`: the commands of the Helm chart's containers. */
import { setTimeout as pause } from 'node:timers/promises'
import { createHome, type Home } from '../../host/home/home.ts'
import { mountingCommand } from '../../host/home/mount-check.ts'
import { parseToken } from '../../host/peers/invitation.ts'
import { PEER_PORT } from '../../host/peers/machine.ts'
import { readDisk } from '../../kubernetes/pod-disk.ts'
import { PodStart } from '../../kubernetes/pod-start.ts'
import { configuredRelease } from '../../kubernetes/release.ts'
import { readRestoreMarker } from '../../region/restore/restore-marker.ts'
import { ZONES } from '../../region/storage/storage-layout.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/kubernetes.ts'
import { parsePath } from '../input/typed-values.ts'
import { print, untilPrinted } from '../output/print.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

const DAY_MS = 86_400_000

/** `up --copies` would apply again at every conversion of the host. Six copies on one disk protect nothing. */
async function found(home: Home, hosts: number): Promise<void> {
  const { writeCopyCount } = await import('../../volume/fleet/copy-count.ts')
  const { RegistryFile } = await import('../../volume/registry/real-registry-file.ts')
  const registry = RegistryFile.open(home.registry)
  await writeCopyCount(registry, hosts > 1 ? 6 : 1).finally(() => registry.close())
}

async function join(home: Home, token: string, address: string, ordinal: number): Promise<void> {
  const place = { address, port: PEER_PORT, zone: ZONES[ordinal] ?? null, replaces: true }
  const { membership } = await (await import('./host-join.ts')).joinRegion(home, parseToken(token), place)
  print(`this pod joins the region as ${membership.self}`)
}

async function host(home: Home, { values }: Input['host']): Promise<void> {
  const [release, rootKeyFile] = [configuredRelease(), process.env.BOREALIS_ROOT_KEY]
  if (release === undefined || !rootKeyFile)
    throw new UserError('this command needs BOREALIS_KUBERNETES and BOREALIS_ROOT_KEY, which the Helm chart sets')
  const start = new PodStart({
    ...{ release, rootKeyFile, say: print },
    readDisk: () => readDisk(home, readRestoreMarker(home) !== undefined),
    found: (hosts) => found(home, hosts),
    join: (...place) => join(home, ...place),
  })
  if (values.rescue) {
    await start.prepareRescue()
    print('this pod is in rescue mode, and starts nothing')
    for (;;) await pause(DAY_MS)
  }
  createHome(home)
  await mountingCommand(home).catch((cause: unknown) => {
    const needs = "the device /dev/fuse and the capability SYS_ADMIN, without AppArmor's default profile"
    throw new UserError(`this pod cannot mount volumes, for which it needs ${needs}: ${messageOf(cause)}`, { cause })
  })
  await start.prepare()
  await untilPrinted()
  // This frees Kubernetes' client, and a host that restarts itself repeats only `up`.
  process.execve?.(
    process.execPath,
    [process.execPath, ...process.execArgv, `${process.argv[1]}`, 'up', '--no-demo'],
    process.env,
  )
}

async function devicePlugin(_: Home, { positionals: [resource, directory] }: Input['device-plugin']): Promise<void> {
  await (await import('../../kubernetes/fuse-plugin.ts')).offerFuse(parsePath(directory), resource, print)
}

export const subcommands = { host, 'device-plugin': devicePlugin }
