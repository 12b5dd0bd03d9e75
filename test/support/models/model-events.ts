/** The faults and commands of `cluster-model.ts`, for properties. */

import fc from '../harness/properties.ts'
import type { ClusterModel } from './cluster-model.ts'

export const index = fc.nat(4)
export const EVENTS = {
  crash: (model: ClusterModel, name: string) => model.crash(name),
  crashEngine: (model: ClusterModel, name: string) => {
    const process = model.processes.get(name)
    if (process !== undefined) process.recoveringUntilMs = model.nowMs + 1500
  },
  hangEngine: (model: ClusterModel, name: string) => {
    const process = model.processes.get(name)
    if (process !== undefined) process.hungSinceMs ??= model.nowMs
  },
  stall: (model: ClusterModel, name: string) => {
    const process = model.processes.get(name)
    if (process !== undefined) process.isSilent = true
  },
  resume: (model: ClusterModel, name: string) => {
    const process = model.processes.get(name)
    if (process !== undefined) process.isSilent = false
  },
  loseStorageLink: (model: ClusterModel, name: string) => {
    const process = model.processes.get(name)
    if (process !== undefined) process.isCutOff = true
  },
  rebuild: (model: ClusterModel, name: string) => {
    const process = model.processes.get(name)
    if (process?.role === 'reader') process.needsRebuild = true
  },
  strand: (model: ClusterModel, name: string) => {
    const process = model.processes.get(name)
    if (process?.role === 'reader') process.isStranded = true
  },
  failStart: (model: ClusterModel, name: string) => model.failNextStart(name),
  fence: (model: ClusterModel) => model.fence(),
  loseStorage: (model: ClusterModel) => {
    model.storageIsUp = false
  },
  restoreStorage: (model: ClusterModel) => {
    model.storageIsUp = true
  },
  refuseKey: (model: ClusterModel) => {
    model.keyIsUsable = false
  },
  permitKey: (model: ClusterModel) => {
    model.keyIsUsable = true
  },
  stallControl: (model: ClusterModel) => model.stallControl(6000),
  killControl: (model: ClusterModel) => model.killControl(),
  startControl: (model: ClusterModel) => model.startControl(),
  failover: (model: ClusterModel) => model.command((control) => control.failoverCluster('demo', null)),
  failoverTo: (model: ClusterModel, name: string) => model.command((control) => control.failoverCluster('demo', name)),
  reboot: (model: ClusterModel, name: string) => model.command((control) => control.rebootInstance(name, false)),
  rename: (model: ClusterModel, name: string) => model.renameInstance(name),
  delete: (model: ClusterModel, name: string) => model.command((control) => control.deleteInstance(name)),
  create: (model: ClusterModel) => model.createInstance(),
  backtrack: (model: ClusterModel) => model.backtrack(),
  upgrade: (model: ClusterModel) => model.upgrade(),
  upgradeToNextMajor: (model: ClusterModel) => model.upgradeToNextMajor(),
  stop: (model: ClusterModel) => model.command((control) => control.stopCluster('demo')),
  start: (model: ClusterModel) => model.command((control) => control.startCluster('demo')),
  deleteAll: (model: ClusterModel) =>
    model.command((control) => {
      for (const { name, status } of control.instancesOf('demo'))
        if (status !== 'deleting') control.deleteInstance(name)
      control.deleteCluster('demo')
    }),
} as const satisfies Record<string, (model: ClusterModel, name: string) => void>

type EventName = keyof typeof EVENTS
/** Events that end the cluster, or stop all of it for a while. */
const RARE: readonly EventName[] = ['deleteAll', 'stop', 'loseStorage', 'refuseKey']
const names = Object.keys(EVENTS) as EventName[]
export const event = fc.record({
  what: fc.oneof(
    { weight: 40, arbitrary: fc.constantFrom(...names.filter((name) => !RARE.includes(name))) },
    { weight: 2, arbitrary: fc.constantFrom(...RARE) },
  ),
  index,
  thenMs: fc.constantFrom(0, 100, 300, 1000, 3000, 8000),
})
