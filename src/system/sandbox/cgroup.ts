/** Cgroups of both versions: where they are mounted, and how settings name them. */
import { join, relative } from 'node:path'
import { fields, text } from '../text/json-fields.ts'

/** Version 1 has a tree for each controller. Controllers that are mounted together have the same folder. */
export interface CgroupV1 {
  readonly cpu: string
  readonly cpuacct: string
  readonly memory: string
}

/** The folder of a group of version 2, or the folders of one of version 1. */
export type Cgroup = string | CgroupV1

export const cgroupFolders = (cgroup: Cgroup): readonly string[] =>
  typeof cgroup === 'string' ? [cgroup] : [...new Set([cgroup.cpu, cgroup.cpuacct, cgroup.memory])]

/**
 * Lists the directories of a process's group and of the visible groups above it, nearest first.
 * @param memberships the text of `/proc/PID/cgroup`
 * @param mounts the text of `/proc/PID/mountinfo`. In a container, a mount shows only a part of a tree
 * @param controller selects a tree of version 1. Default: the tree of version 2
 */
export function cgroupAncestry(memberships: string, mounts: string, controller = ''): string[] {
  const isListed = (list = ''): boolean => list.split(',').includes(controller)
  const path = memberships.matchAll(/^\d+:([^:]*):(.*)$/gm).find(([, list]) => isListed(list))?.[2]
  if (path === undefined) return []
  const trees = mounts.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) .* - (?:cgroup2 .*|cgroup \S+ (\S+))$/gm)
  for (const [, root = '', place = '', controllers] of trees) {
    const names = relative(root, path).split('/').filter(Boolean)
    if (isListed(controllers) && names[0] !== '..')
      return [...names.map((_, i) => join(place, ...names.slice(0, names.length - i))), place]
  }
  return []
}

/** @throws SystemError `InvalidField` */
export function cgroupField(value: unknown, path: string): Cgroup {
  if (typeof value === 'string') return text(value, path)
  const { cpu, cpuacct, memory } = fields(value, path, ['cpu', 'cpuacct', 'memory'])
  return {
    cpu: text(cpu, `${path}.cpu`),
    cpuacct: text(cpuacct, `${path}.cpuacct`),
    memory: text(memory, `${path}.memory`),
  }
}
