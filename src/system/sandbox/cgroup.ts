/** Cgroups of both versions, as settings name them. */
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
