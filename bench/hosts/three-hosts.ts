/** A region on three network namespaces, with the cluster `demo`. */
import { readFileSync } from 'node:fs'
import { mysqlProblem } from '../../test/support/engines/mysql-packages.ts'
import { whyNoMount } from '../../test/support/filesystem/fuse-mounts.ts'
import { HostsRegion, isComplete } from '../../test/support/hosts/hosts-region.ts'
import { type NetworkHost, networkProblem } from '../../test/support/hosts/network.ts'

export const ENGINES = ['postgres', 'mysql'] as const
export type EngineName = (typeof ENGINES)[number]

/** Creates the hosts, on which nothing runs yet. @throws Error if this machine cannot run them */
export async function createHosts(memoryMib: number, count = 3): Promise<HostsRegion> {
  const problem = whyNoMount() ?? (await networkProblem())
  if (problem !== false) throw new Error(problem)
  return HostsRegion.create(count, ['--memory-mib', `${memoryMib}`])
}

/** Creates the cluster after all hosts have joined, so that no data has to move. */
export async function startRegion(region: HostsRegion, engine: EngineName, readers: number) {
  // The hosts reach no package repository.
  const problem = engine === 'mysql' ? await mysqlProblem() : undefined
  if (problem !== undefined) throw new Error(problem)
  const first = region.host(1)
  try {
    await first.up('--no-demo')
    await region.grow()
    await first.borealis('cluster', 'create', 'demo', '--engine', engine, '--readers', `${readers}`, '--zone', 'a')
    return await first.statusWhen('the cluster is available', isComplete)
  } catch (error) {
    console.error(region.logs())
    throw error
  }
}

function commandOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    return ''
  }
}

/** Finds the processes of a host by their command line. */
export const processesOn = (host: NetworkHost, command: RegExp): number[] =>
  host.pids().filter((pid) => command.test(commandOf(pid)))
