/** A cluster whose reader is promoted in place, and the steps of that promotion. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { ApplyMethod } from '@aws-sdk/client-rds'
import { type Query, withSession } from '../../../src/engine/postgres/sql/session.ts'
import { runFolder } from '../../../src/instance/resources/instance-folder.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { isAlive } from '../../../src/system/process/processes.ts'
import { until } from '../harness/waiting.ts'
import type { RegionHome } from './region-home.ts'

const MS_MAX = 120_000
const GROUP = 'cache'

/** The beginnings of the lines that an instance logs. */
export const STEPS = ['opening', 'replaying', 'switching', 'changed pages', 'promoting', 'complete'] as const

type Parameters = Readonly<Record<string, string>>

/** Changes the group of `attachGroup`. */
export async function setParameters(
  home: RegionHome,
  parameters: Parameters,
  ApplyMethod: ApplyMethod = 'pending-reboot',
): Promise<void> {
  const Parameters = Object.entries(parameters).map(([ParameterName, ParameterValue]) => ({
    ParameterName,
    ParameterValue,
    ApplyMethod,
  }))
  await home.api((rds) => rds.modifyDBClusterParameterGroup({ DBClusterParameterGroupName: GROUP, Parameters }))
}

/** Gives the cluster `demo` a parameter group. */
function attachGroup(home: RegionHome): Promise<void> {
  return home.api(async (rds) => {
    const [cluster, group] = [{ DBClusterIdentifier: 'demo' }, { DBClusterParameterGroupName: GROUP }]
    const major = (await rds.describeDBClusters(cluster)).DBClusters?.[0]?.EngineVersion?.slice(0, 2)
    await rds.createDBClusterParameterGroup({
      ...group,
      DBParameterGroupFamily: `aurora-postgresql${major}`,
      Description: GROUP,
    })
    await rds.modifyDBCluster({ ...cluster, ...group, ApplyImmediately: true })
  })
}

export class PromotableCluster {
  readonly home: RegionHome

  private constructor(home: RegionHome) {
    this.home = home
  }

  /** Sets the parameters for the cluster `demo`, restarts its writer, and adds a reader. */
  static async prepare(home: RegionHome, parameters: Parameters): Promise<PromotableCluster> {
    const cluster = new PromotableCluster(home)
    // A promotion is given up when the instance is late.
    await cluster.succeeds('failure-detection', 'shared')
    await attachGroup(home)
    await setParameters(home, parameters)
    await cluster.succeeds('instance', 'reboot', (await home.writer()).name)
    await cluster.succeeds('instance', 'create', 'demo', 'demo-2')
    return cluster
  }

  async succeeds(...args: readonly string[]): Promise<void> {
    await this.home.succeeds(...args)
  }

  folderOf({ name }: InstanceStatus): string {
    return join(this.home.root, 'instances', name)
  }

  session<T>(instance: InstanceStatus, use: (query: Query) => Promise<T>): Promise<T> {
    return withSession({ folder: runFolder(this.folderOf(instance)), port: instance.port }, MS_MAX, async (query) => {
      await query('SET search_path = public')
      return use(query)
    })
  }

  query(instance: InstanceStatus, statement: string): ReturnType<Query> {
    return this.session(instance, (query) => query(statement))
  }

  /** Resolves when both instances are available, and the reader streams. */
  instances(): Promise<{ writer: InstanceStatus; reader: InstanceStatus }> {
    const find = async () => {
      const available = (await this.home.status()).instances.filter(
        ({ cluster, state }) => cluster === 'demo' && state === 'available',
      )
      const [writer, reader] = ['writer', 'reader'].map((role) => available.find((each) => each.role === role))
      if (writer === undefined || reader === undefined) return undefined
      const streams = await this.query(reader, `SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'`)
      return streams.length > 0 ? { writer, reader } : undefined
    }
    return until('a writer and a reader', () => find().catch(() => undefined), MS_MAX)
  }

  /** Returns a function that gives the lines about the instance's promotions from now on, first its own and then its host's. */
  watchLog({ name }: InstanceStatus): () => string[] {
    const watch = (log: string, pattern: RegExp) => {
      const read = () => readFileSync(join(this.home.root, 'logs', `${log}.log`), 'utf8')
      const from = read().length
      return () => [...read().slice(from).matchAll(pattern)].map(([, line]) => line!)
    }
    const logs = [watch(name, /promotion in place: (.*)/g), watch('region', /(restarts instead .*)/g)]
    return () => logs.flatMap((lines) => lines())
  }

  /** Resolves when the step has begun, or the promotion was given up. @returns whether it has begun */
  async reach(reader: InstanceStatus, log: () => string[], step: string): Promise<boolean> {
    for (const lateMs = performance.now() + MS_MAX; performance.now() < lateMs; await pause(2)) {
      if (log().some((line) => line.startsWith(step))) return true
      if (!isAlive(reader.pid!)) return false
    }
    throw new Error(`the promotion has not reached the step '${step}': ${log().join('; ')}`)
  }

  /** Resolves with the writer, once it is available in a later run than this one. */
  writerAfter(before: InstanceStatus, reader: InstanceStatus): Promise<InstanceStatus> {
    const find = async () => {
      const writer = await this.home.writer()
      return writer.state === 'available' && writer.run > (writer.name === before.name ? before : reader).run
        ? writer
        : undefined
    }
    return until('the next writer', () => find().catch(() => undefined), MS_MAX)
  }
}
