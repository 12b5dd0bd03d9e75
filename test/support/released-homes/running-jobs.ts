/**
 * A home whose work is unfinished, with its backup store and the sources of its imports. For each engine, `ENGINE-import` follows
 * a source, and `ENGINE-shop` has a DB proxy and a blue/green deployment. An SNS subscription has an undelivered message.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SNS } from '@aws-sdk/client-sns'
import { installMysql } from '../../../src/engine/mysql/installation/installation.ts'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { WebReceiver } from '../api/notification-receivers.ts'
import { createLogicalGroup } from '../blue-green/logical-group.ts'
import { MysqlSource } from '../engines/mysql-source.ts'
import { engineHome } from '../engines/postgres-instance.ts'
import { succeeds } from '../global/paired-regions.ts'
import { until } from '../harness/waiting.ts'
import { hostsProblem } from '../hosts/loaded-hosts.ts'
import { PostgresSource, sourcePrograms } from '../migration/postgres-source.ts'
import { RegionHome } from '../region/region-home.ts'
import { pack, SMALL_REGION, unpack } from './archive.ts'
import { createCluster, POSTGRES_CLUSTER } from './clusters.ts'
import { clientConfig } from './home-and-store.ts'
import { enterOwnNetwork } from './own-network.ts'

export const ENGINES = ['postgres', 'mysql'] as const
type Engine = (typeof ENGINES)[number]

const MYSQL_SERIES = '8.4'
const PORTS = { postgres: 15432, mysql: 13306, receiver: 18080 }
const LEDGER =
  'CREATE SCHEMA d; CREATE TABLE d.ledger (id serial PRIMARY KEY, v int); INSERT INTO d.ledger (v) VALUES (1)'

/** Returns the reason to skip tests of these homes, or false. */
export const jobsProblem = async () =>
  (await hostsProblem()) || (findCondaClient() === undefined && 'micromamba is not installed')

/** Creates an empty home, and starts the servers around it in a network of their own. */
export async function jobsSite() {
  await sourcePrograms(17)
  await installMysql(engineHome, MYSQL_SERIES, undefined)
  const home = await RegionHome.make(SMALL_REGION)
  const stack = await enterOwnNetwork()
  const store = stack.use(mkdtempDisposableSync(join(tmpdir(), 'borealis-release-'))).path
  const receiver = stack.use(await WebReceiver.start(undefined, PORTS.receiver))
  const sources = {
    postgres: stack.use(await PostgresSource.start({ port: PORTS.postgres })),
    mysql: stack.use(await MysqlSource.start({ series: MYSQL_SERIES, port: PORTS.mysql })),
  }
  Object.assign(home.environment, { BOREALIS_BACKUP_STORE: store, BOREALIS_NOTIFICATION_TARGETS: receiver.url })
  return Object.assign(stack, { home: stack.use(home), store, receiver, sources })
}

export type JobsSite = Awaited<ReturnType<typeof jobsSite>>

const directoriesOf = ({ home, store, sources }: JobsSite) => ({
  borealis: home.root,
  backups: store,
  postgres: sources.postgres.folder,
  mysql: sources.mysql.folder,
})

/** Runs SQL as the master user. */
export async function query(home: RegionHome, cluster: `${Engine}-${string}`, sql: string): Promise<string> {
  const client = cluster.startsWith('mysql') ? ['mysql', cluster, '-BNe'] : ['psql', cluster, '-qAtc']
  return (await succeeds(home, ...client, sql)).trim()
}

async function createShop(home: RegionHome, engine: Engine): Promise<void> {
  const shop = `${engine}-shop` as const
  const own =
    engine === 'postgres'
      ? { DBClusterParameterGroupName: await home.api((rds) => createLogicalGroup(rds, '17')) }
      : { Engine: 'aurora-mysql', EngineVersion: MYSQL_SERIES, MasterUsername: 'admin' }
  await createCluster(home, shop, { ...POSTGRES_CLUSTER, ...own })
  await query(home, shop, LEDGER)
  await succeeds(home, 'proxy', 'create', shop)
  await succeeds(home, 'blue-green', 'create', shop)
}

async function subscribe({ home, receiver }: JobsSite): Promise<void> {
  const sns = new SNS(await clientConfig(home))
  const { TopicArn } = await sns.createTopic({ Name: 'team' })
  await sns.subscribe({ TopicArn, Protocol: 'http', Endpoint: `${receiver.url}/team` })
  await sns.confirmSubscription({ TopicArn, Token: (await receiver.confirmation('/team')).Token })
  receiver.statusFor = () => 503
  await sns.publish({ TopicArn, Message: 'undelivered' })
  await home.api((rds) => rds.createEventSubscription({ SubscriptionName: 'all', SnsTopicArn: TopicArn }))
}

export async function packRunningJobs(file: string): Promise<void> {
  await using site = await jobsSite()
  const { home, sources } = site
  await home.up()
  await succeeds(home, 'failure-detection', 'shared')
  for (const engine of ENGINES) {
    await sources[engine].query(LEDGER)
    await succeeds(home, 'import', sources[engine].url, `${engine}-import`)
    await createShop(home, engine)
  }
  await subscribe(site)
  const isBackedUp = async () => (await home.status()).clusters.every(({ backup }) => backup?.latest !== undefined)
  await until('all clusters have a continuous backup', isBackedUp, 120_000)
  await home.down()
  for (const engine of ENGINES) {
    await sources[engine].query('INSERT INTO d.ledger (v) VALUES (2)')
    await sources[engine].kill()
  }
  pack(file, directoriesOf(site))
}

/** Fills the home and its store, and restarts the sources on their packed data. */
export async function unpackRunningJobs(release: string, site: JobsSite): Promise<void> {
  const { postgres, mysql } = site.sources
  for (const source of [postgres, mysql]) {
    await source.kill()
    rmSync(join(source.folder, 'data'), { recursive: true })
  }
  const { uid, gid } = statSync(postgres.folder)
  unpack('running-jobs', release, directoriesOf(site))
  execFileSync('chown', ['-R', `${uid}:${gid}`, postgres.folder])
  // It names a process id of the machine that packed it.
  rmSync(join(mysql.folder, 'mysql.sock.lock'), { force: true })
  await Promise.all([postgres.start(), mysql.restart()])
}
