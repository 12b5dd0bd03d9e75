/** A real region in this process, with real storage nodes and a real gateway in theirs. Its instances run on fake hosts. */

import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { enginesFolder } from '../../src/engine/installation/engines-folder.ts'
import type { Endpoint } from '../../src/gateway/endpoint.ts'
import { AgentProcess } from '../../src/host/agent-process.ts'
import { createHome, homeAt } from '../../src/host/home/home.ts'
import type { CopyCount } from '../../src/protocol/group.ts'
import { accessKeys } from '../../src/records/accounts/account.ts'
import { Region } from '../../src/region/region.ts'
import { signedHeaders } from '../../test/support/api/signed-request.ts'
import { engineHome, installed } from '../../test/support/engines/postgres-instance.ts'
import { machinesWith } from '../../test/support/fakes/fake-machines.ts'
import { BusyHost } from './busy-host.ts'

/** The zone of each host. Hosts that are five apart are in different zones. */
const HOST_ZONES = [...'aaaabbbccc']
export const HOSTS = HOST_ZONES.length
/** No other region on this machine is likely to have balancers on it. */
const PORT = 54_329
const ENGINE = 'aurora-postgresql'
const VERSIONS = { rds: '2014-10-31', monitoring: '2010-08-01' }
const WAIT_MS_MAX = 600_000

export async function waitUntil(what: string, isDone: () => boolean, everyMs = 200): Promise<void> {
  for (const endMs = performance.now() + WAIT_MS_MAX; !isDone(); await pause(everyMs))
    if (performance.now() > endMs) throw new Error(`it takes too long until ${what}`)
}

export const clusterName = (number: number): string => `db${`${number}`.padStart(5, '0')}`

export class ScaleRegion implements AsyncDisposable {
  readonly hosts: BusyHost[] = []
  /** What DNS and the gateway were given last. */
  published: readonly Endpoint[] = []
  readonly #folder = realpathSync(mkdtempSync(join(tmpdir(), 'borealis-scale-')))
  readonly #hostsFile = join(this.#folder, 'hosts')
  #agent: AgentProcess | undefined
  #region: Region | undefined

  get region(): Region {
    if (this.#region === undefined) throw new Error('the region was not started')
    return this.#region
  }

  /** @param log gets the first of each kind of the region's messages */
  async start(copies: CopyCount, log: (line: string) => void): Promise<void> {
    for (let i = 0; i < HOSTS; i++) {
      this.hosts.push(new BusyHost({ number: 100 + i }))
      // Real hosts do not report at the same moment.
      await pause(1000 / HOSTS)
    }
    writeFileSync(this.#hostsFile, '')
    process.env.BOREALIS_BACKUP_STORE = join(this.#folder, 'backups')
    mkdirSync(process.env.BOREALIS_BACKUP_STORE)
    const said = new Set<string>()
    const say = (line: string): void => {
      const kind = line.replace(/\S*\d\S*/g, '')
      if (!said.has(kind)) log(`region: ${line}`)
      said.add(kind)
    }
    const home = homeAt(join(this.#folder, 'home'))
    // The region asks the engine's programs for their parameters.
    await installed()
    createHome(home)
    symlinkSync(enginesFolder(engineHome), enginesFolder(home.root))
    this.#agent = new AgentProcess({ home, mounting: (command) => command, memoryMib: 1024, say })
    await this.#agent.ready
    const region = await Region.open({
      ...{ home, copies, nodeSettings: [], memoryMib: 1024 },
      agent: this.#agent.agent,
      instanceMachines: machinesWith(this.hosts, HOST_ZONES),
      names: { domain: 'rds.borealis.internal', hostsFile: this.#hostsFile, dnsAddresses: [] },
      api: { host: '127.0.0.1', port: 0 },
      say,
    })
    this.#region = region
    const publish = region.names.publish.bind(region.names)
    region.names.publish = (endpoints) => {
      this.published = endpoints
      return publish(endpoints)
    }
    await region.start(false)
    await region.prepareApi()
  }

  hostsFile(): string {
    return readFileSync(this.#hostsFile, 'latin1')
  }

  /** Sends a signed request. @returns the XML of the answer, which is not parsed, as that would count for the region */
  async call(
    action: string,
    input: Readonly<Record<string, string>>,
    service: keyof typeof VERSIONS = 'rds',
  ): Promise<string> {
    const { api, control } = this.region
    const { id = '', secret = '' } = accessKeys(control.accounts.of(undefined).plane.database)[0] ?? {}
    const signing = {
      endpoint: `http://${api}`,
      region: control.region,
      credentials: { accessKeyId: id, secretAccessKey: secret },
    }
    const body = new URLSearchParams({ Action: action, Version: VERSIONS[service], ...input }).toString()
    const headers = await signedHeaders(signing, body, { service })
    const response = await fetch(signing.endpoint, { method: 'POST', headers, body })
    const text = await response.text()
    if (!response.ok) throw new Error(`${action}: ${text}`)
    return text
  }

  /** With a tag, two instances and an alarm. Every fourth cluster is encrypted, and another fourth exports logs. */
  async createCluster(number: number): Promise<void> {
    const name = clusterName(number)
    await this.call('CreateDBCluster', {
      ...{
        DBClusterIdentifier: name,
        Engine: ENGINE,
        Port: `${PORT}`,
        'Tags.Tag.1.Key': 'team',
        'Tags.Tag.1.Value': 'a',
      },
      ...{ MasterUsername: 'boss', MasterUserPassword: 'correct-horse', StorageEncrypted: `${number % 4 === 0}` },
      ...(number % 4 === 1 && {
        'EnableCloudwatchLogsExports.member.1': 'postgresql',
        'EnableCloudwatchLogsExports.member.2': 'instance',
      }),
    })
    for (const i of [0, 1])
      await this.call('CreateDBInstance', {
        ...{
          DBClusterIdentifier: name,
          DBInstanceIdentifier: `${name}-${i + 1}`,
          Engine: ENGINE,
          DBInstanceClass: 'db.r6g.large',
        },
        AvailabilityZone: this.region.control.region + HOST_ZONES[(number + 5 * i) % HOSTS],
      })
    const alarm = {
      ...{ AlarmName: name, Namespace: 'AWS/RDS', MetricName: 'CPUUtilization', Statistic: 'Average', Period: '300' },
      ...{ EvaluationPeriods: '12', Threshold: '90', ComparisonOperator: 'GreaterThanThreshold' },
      ...{ 'Dimensions.member.1.Name': 'DBClusterIdentifier', 'Dimensions.member.1.Value': name },
    }
    await this.call('PutMetricAlarm', alarm, 'monitoring')
  }

  async deleteCluster(name: string): Promise<void> {
    for (const i of [2, 1]) await this.call('DeleteDBInstance', { DBInstanceIdentifier: `${name}-${i}` })
    await this.call('DeleteDBCluster', { DBClusterIdentifier: name, SkipFinalSnapshot: 'true' })
    await this.call('DeleteAlarms', { 'AlarmNames.member.1': name }, 'monitoring')
  }

  allAvailable(): Promise<void> {
    const { store, control } = this.region
    return waitUntil('all instances are available', () =>
      store.instances().every((each) => each.availableRun === each.run && control.isAvailable(each)),
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#region?.stop()
    await this.#agent?.stop()
    for (const host of this.hosts) host.close()
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
