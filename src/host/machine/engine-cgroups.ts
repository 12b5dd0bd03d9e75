/**
 * Each engine has a cgroup (version 2) that limits it to the processors and the memory of its instance's class:
 *
 *     the group of this user's nearest unit with `Delegate=yes`, or else the highest group that this process may change
 *       borealis
 *         root:.borealis:instances:demo-1     the engine with its sessions
 *
 * The group contains only the engine, so that the file server continues when queries use up everything that the class has.
 * Serverless instances set their own limits (`instance/capacity/`), and can also have groups of version 1 (`cgroups-v1.ts`).
 * If such a group cannot be created, the engine runs without limits (docs/operate/host.md#instance-classes-and-cgroups).
 */

import { accessSync, constants, existsSync, mkdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from 'node:fs'
import { availableParallelism, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { instanceClass } from '../../instance/resources/instance-classes.ts'
import { ffi } from '../../system/libc.ts'
import type { Cgroup } from '../../system/sandbox/cgroup.ts'
import { messageOf } from '../../system/user-error.ts'
import { createGroupV1, groupFoldersV1, removeGroupV1 } from './cgroups-v1.ts'

interface Capacity {
  readonly vcpus: number
  readonly memoryBytes: number
}

/** Contents of the files `CONTROLLER.max` of a group. */
export type Limits = Readonly<Partial<Record<'cpu' | 'memory', string>>>

/**
 * Sessions that have used up the time of a period stop until the next one, even if they hold a lock that others wait for.
 * Therefore the period is much shorter than the kernel's default of 100 ms.
 */
const PERIOD_US = 10_000

/**
 * Limits for the resources of which the machine has more than the class.
 * @param engineBytes memory that the engine is configured to use, which may be more than its class has
 */
export function limitsOf(className: string, engineBytes: number, machine: Capacity): Limits {
  const { vcpus, memoryBytes } = instanceClass(className) ?? machine
  const bytes = Math.max(memoryBytes, engineBytes)
  return {
    ...(vcpus < machine.vcpus ? { cpu: `${vcpus * PERIOD_US} ${PERIOD_US}` } : {}),
    ...(bytes < machine.memoryBytes ? { memory: `${bytes}` } : {}),
  }
}

const MOUNT = '/sys/fs/cgroup'

/** Whether this process may create groups with limits in a group. */
function isWritable(group: string): boolean {
  try {
    accessSync(join(group, 'cgroup.subtree_control'), constants.W_OK)
    return true
  } catch {
    return false
  }
}

const { getxattr } = ffi.dlopen('libc.so.6', {
  getxattr: { return: 'i64', arguments: ['string', 'string', 'pointer', 'u64'] },
}).functions

/** The extended attributes by which systemd marks the group of a unit with `Delegate=yes`. Only root can read the first. */
const DELEGATION_MARKS = ['trusted.delegate', 'user.delegate']

/** Whether systemd has delegated a group to this user. After `sudo`, root may be in a group that another user controls. */
const isDelegated = (group: string): boolean =>
  statSync(group).uid === process.geteuid?.() && DELEGATION_MARKS.some((name) => getxattr(group, name, 0n, 0n) > 0n)

/** The group with the groups of all engines. @throws Error when this process may not create groups */
function parentGroup(mount = MOUNT): string {
  const ours = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? '/'
  let highest: string | undefined
  for (let group = join(mount, ours); isWritable(group); group = dirname(group)) {
    highest = group
    // Above it, engines would escape the unit's limits, and survive its stop.
    if (isDelegated(group)) break
  }
  if (highest === undefined) throw new Error(`this user cannot create cgroups (version 2) in ${mount}`)
  return join(highest, 'borealis')
}

/** The name is the path of the instance's folder, which is short enough: it contains sockets, whose paths have up to 107 bytes. */
const groupOf = (folder: string, mount?: string): string =>
  join(parentGroup(mount), folder.slice(1).replaceAll('/', ':'))

/**
 * A group that sets limits for groups in it must not contain processes. If systemd or a container has put all our processes into one group,
 * this moves them to a group below it. Only the root of the machine's tree may have both; it is the only group without a type.
 */
function moveProcessesDown(group: string): void {
  if (!existsSync(join(group, 'cgroup.type'))) return
  const ids = readFileSync(join(group, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? []
  const below = join(group, 'processes')
  if (ids.length > 0) mkdirSync(below, { recursive: true })
  for (const id of ids) {
    try {
      writeFileSync(join(below, 'cgroup.procs'), id)
    } catch (error) {
      // The process has ended.
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }
}

export class EngineCgroups {
  readonly #say: (line: string) => void
  readonly #machine: Capacity
  readonly #mount: string
  #hasReported = false

  /**
   * @param say called once, with the reason why groups cannot be created
   * @param mount where the cgroup file system is mounted
   */
  constructor(
    say: (line: string) => void,
    machine: Capacity = { vcpus: availableParallelism(), memoryBytes: totalmem() },
    mount = MOUNT,
  ) {
    this.#say = say
    this.#machine = machine
    this.#mount = mount
  }

  /**
   * @param folder of an instance that does not run
   * @returns the folder of the group; undefined when it cannot be created, or when there is nothing to limit
   */
  create(folder: string, className: string, engineBytes: number): string | undefined {
    const limits = limitsOf(className, engineBytes, this.#machine)
    if (Object.keys(limits).length === 0) return undefined
    try {
      return this.#createGroup(folder, limits)
    } catch (error) {
      if (!this.#hasReported)
        this.#say(`engines are not limited to the resources of their classes: ${messageOf(error)}`)
      this.#hasReported = true
      return undefined
    }
  }

  /**
   * Creates a group without limits for a serverless instance, whose supervisor sets them.
   * @returns the fields of the instance's settings
   */
  createScaling(folder: string): { readonly cgroup: Cgroup } | { readonly cgroupProblem: string } {
    try {
      return { cgroup: createGroupV1(folder) ?? this.#createGroup(folder, { cpu: 'max', memory: 'max' }) }
    } catch (error) {
      return { cgroupProblem: messageOf(error) }
    }
  }

  #createGroup(folder: string, limits: Limits): string {
    const group = groupOf(folder, this.#mount)
    const all = dirname(group)
    const highest = dirname(all)
    const controllers = readFileSync(join(highest, 'cgroup.controllers'), 'utf8').trim().split(' ')
    const missing = Object.keys(limits).filter((controller) => !controllers.includes(controller))
    if (missing.length > 0) throw new Error(`${highest} has no controller for ${missing.join(' and ')}`)
    moveProcessesDown(highest)
    mkdirSync(group, { recursive: true })
    for (const [controller, limit] of Object.entries(limits)) {
      for (const above of [highest, all]) writeFileSync(join(above, 'cgroup.subtree_control'), `+${controller}`)
      writeFileSync(join(group, `${controller}.max`), limit)
    }
    return group
  }
}

/** Describes the groups of instances for `borealis status`. @param folders of the instances */
export function describeCgroups(folders: readonly string[]): readonly string[] {
  const places = new Set(folders.flatMap(groupFoldersV1).map((group) => dirname(group)))
  if (places.size > 0) return [`cgroups in ${[...places].join(', ')}, which limit serverless instances`]
  try {
    const place = parentGroup()
    const isThere = folders.some((folder) => existsSync(groupOf(folder)))
    return isThere ? [`cgroups in ${place}, which limit engines to the resources of their classes`] : []
  } catch {
    return []
  }
}

/** @param folder of an instance that has ended */
export function removeCgroup(folder: string): void {
  removeGroupV1(folder)
  try {
    const group = groupOf(folder)
    rmdirSync(group)
    // Fails unless this was the last instance of all regions on the machine.
    rmdirSync(dirname(group))
  } catch {
    // The instance has no group; or processes are still in it, and the next start uses it again.
  }
}
