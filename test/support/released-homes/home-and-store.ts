/** A home with each kind of ordinary resource, and its backup store. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { IAM } from '@aws-sdk/client-iam'
import { KMS } from '@aws-sdk/client-kms'
import { RDS } from '@aws-sdk/client-rds'
import { SecretsManager } from '@aws-sdk/client-secrets-manager'
import { until } from '../harness/waiting.ts'
import { RegionHome } from '../region/region-home.ts'
import { pack, SMALL_REGION } from './archive.ts'

const POSTGRES = { Engine: 'aurora-postgresql', EngineVersion: '17', MasterUsername: 'postgres' }
const PASSWORD = { MasterUserPassword: 'Master-Secret-1' }

const POSTGRES_OBJECTS = [
  'CREATE TABLE ledger AS SELECT id, md5(id::text) AS v FROM generate_series(1, 1000) AS id',
  'CREATE UNLOGGED TABLE cache AS SELECT 1 AS id',
  "SELECT lo_from_bytea(4242, 'large')",
  'CREATE EXTENSION pg_trgm',
  "CREATE ROLE app LOGIN PASSWORD 'App-Secret-1'",
  "SELECT pg_create_physical_replication_slot('kept')",
  "SELECT pg_create_logical_replication_slot('changes', 'pgoutput')",
]
const MYSQL_OBJECTS = `CREATE DATABASE d; USE d; CREATE TABLE ledger (id int PRIMARY KEY); CREATE TABLE log (id int);
  CREATE TRIGGER logged AFTER INSERT ON ledger FOR EACH ROW INSERT INTO log VALUES (NEW.id);
  CREATE VIEW firsts AS SELECT id FROM ledger WHERE id < 3; CREATE PROCEDURE total() SELECT SUM(id) FROM ledger;
  INSERT INTO ledger VALUES (1), (2), (3)`

/** Returns the configuration of AWS's clients for the root user of an account. @param account default: the first one */
export async function clientConfig(home: RegionHome, account?: string) {
  const text = await home.succeeds('credentials', '--format', 'env', ...(account ? ['--account', account] : []))
  const value = (name: string): string => new RegExp(`AWS_${name}='?([^'\\n]+)`).exec(text)?.[1] ?? assert.fail(name)
  return {
    endpoint: `http://${(await home.status()).api}`,
    region: value('REGION'),
    credentials: { accessKeyId: value('ACCESS_KEY_ID'), secretAccessKey: value('SECRET_ACCESS_KEY') },
  }
}

async function createResources(home: RegionHome): Promise<void> {
  const config = await clientConfig(home)
  const [rds, kms, iam] = [new RDS(config), new KMS(config), new IAM(config)]
  await kms.createAlias({ AliasName: 'alias/shop', TargetKeyId: (await kms.createKey({})).KeyMetadata?.KeyId })
  await new SecretsManager(config).createSecret({ Name: 'app', SecretString: 'App-Secret-1' })
  await iam.createUser({ UserName: 'alice' })
  const policy = { Version: '2012-10-17', Statement: { Effect: 'Allow', Action: 'rds:Describe*', Resource: '*' } }
  await iam.putUserPolicy({ UserName: 'alice', PolicyName: 'read', PolicyDocument: JSON.stringify(policy) })

  const group = { DBClusterParameterGroupName: 'shop' }
  await rds.createDBClusterParameterGroup({ ...group, DBParameterGroupFamily: 'aurora-postgresql17', Description: '-' })
  await rds.modifyDBClusterParameterGroup({
    ...group,
    Parameters: [
      { ParameterName: 'work_mem', ParameterValue: '8192', ApplyMethod: 'immediate' },
      { ParameterName: 'rds.logical_replication', ParameterValue: '1', ApplyMethod: 'pending-reboot' },
    ],
  })
  const key = { StorageEncrypted: true, KmsKeyId: 'alias/shop' }
  const Tags = [{ Key: 'team', Value: 'sales' }]
  await rds.createDBCluster({ DBClusterIdentifier: 'shop', ...POSTGRES, ...PASSWORD, ...group, ...key, Tags })
  await rds.createDBCluster({ DBClusterIdentifier: 'sealed', ...POSTGRES, ...key, ManageMasterUserPassword: true })
  const mysql = { Engine: 'aurora-mysql', MasterUsername: 'admin', StorageEncrypted: false }
  await rds.createDBCluster({ DBClusterIdentifier: 'my', ...mysql, ...PASSWORD })
  for (const [name, { Engine }] of Object.entries({ shop: POSTGRES, my: mysql })) {
    const names = { DBClusterIdentifier: name, DBInstanceIdentifier: `${name}-1` }
    await rds.createDBInstance({ ...names, Engine, DBInstanceClass: 'db.t4g.micro' })
    await until(`${name} is available`, async () => (await home.writer(name)).state === 'available', 300_000)
  }
  const endpoint = { DBClusterEndpointIdentifier: 'reports', EndpointType: 'ANY' }
  await rds.createDBClusterEndpoint({ DBClusterIdentifier: 'shop', ...endpoint })

  await home.succeeds('account', 'create', 'staging')
  const member = await clientConfig(home, 'staging')
  await new SecretsManager(member).createSecret({ Name: 'app', SecretString: 'Staging-Secret-1' })
  await new RDS(member).createDBCluster({ DBClusterIdentifier: 'staged', ...POSTGRES, ...PASSWORD, Tags })
}

async function writeData(home: RegionHome): Promise<void> {
  await home.succeeds('mysql', 'my', '-e', MYSQL_OBJECTS)
  const client = await home.connect('shop')
  try {
    for (const statement of POSTGRES_OBJECTS) await client.query(statement)
    await home.succeeds('snapshot', 'create', 'shop', 'shop-1st')
    await client.query("INSERT INTO ledger VALUES (0, 'after the snapshot')")
  } finally {
    await client.end()
  }
  const written = new Date().toISOString()
  const isBackedUp = async () =>
    ((await home.status()).clusters.find(({ name }) => name === 'shop')?.backup?.latest ?? '') > written
  await until('the continuous backup has the last row', isBackedUp, 300_000)
}

/** The archive contains the folders `borealis` and `backups`. */
export async function packHomeAndStore(file: string): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-release-'))
  await using home = await RegionHome.make(SMALL_REGION)
  home.environment.BOREALIS_BACKUP_STORE = join(folder.path, 'backups')
  mkdirSync(home.environment.BOREALIS_BACKUP_STORE)
  await home.up()
  await createResources(home)
  await writeData(home)
  await home.down()
  pack(file, { borealis: home.root, backups: home.environment.BOREALIS_BACKUP_STORE })
}
