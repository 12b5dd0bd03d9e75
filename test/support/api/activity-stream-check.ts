/** Checks the activity stream of a running cluster, and decrypts its records with KMS as readers do. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { CreateKeyCommand, DecryptCommand, KMSClient } from '@aws-sdk/client-kms'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import type { ActivityEvent } from '../../../src/engine/interface/activity-log.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { until } from '../harness/waiting.ts'
import type { RegionHome } from '../region/region-home.ts'
import { eventsOf, readRecord, storedRecords } from './decrypted-activity.ts'

const START_MS_MAX = 120_000

/**
 * @param perform runs statements. The last one on each server contains the text `the end of the check`
 * @returns the events of all clients
 */
export async function checkActivityStream(
  home: RegionHome,
  cluster: string,
  perform: () => Promise<unknown>,
  servers = 1,
): Promise<readonly ActivityEvent[]> {
  const { id, secret, region } = await readAccessKey(homeAt(home.root))
  const credentials = { accessKeyId: id, secretAccessKey: secret }
  const kms = new KMSClient({ endpoint: `http://${(await home.status()).api}`, region, credentials })
  const { Arn: KmsKeyId } = (await kms.send(new CreateKeyCommand())).KeyMetadata ?? {}
  const describe = () =>
    home.api(async (rds) => (await rds.describeDBClusters({ DBClusterIdentifier: cluster })).DBClusters?.[0])
  const { DBClusterArn: ResourceArn, DbClusterResourceId: resource } = (await describe()) ?? {}
  await home.api((rds) => rds.startActivityStream({ ResourceArn, Mode: 'async', KmsKeyId, ApplyImmediately: true }))
  await until('it has started', async () => (await describe())?.ActivityStreamStatus === 'started', START_MS_MAX)
  await perform()

  const EncryptionContext = { 'aws:rds:dbc-id': `${resource}` }
  const keys = new Map<string, Promise<Uint8Array>>()
  const decryptKey = (encrypted: Buffer): Promise<Uint8Array> => {
    const name = encrypted.toString('base64')
    const decrypted =
      keys.get(name) ??
      kms
        .send(new DecryptCommand({ CiphertextBlob: encrypted, EncryptionContext }))
        .then(({ Plaintext = new Uint8Array() }) => Plaintext)
    keys.set(name, decrypted)
    return decrypted
  }
  const folder = join(home.root, 'activity-streams', `aws-rds-das-${resource}`)
  const events = await until('the last statement is in the stream', async () => {
    const found = eventsOf(await Promise.all(storedRecords(folder).map((record) => readRecord(record, decryptKey))))
    const ends = found.filter(({ commandText }) => commandText?.includes('the end of the check'))
    return new Set(ends.map(({ serverHost }) => serverHost)).size === servers && found
  })
  await home.api((rds) => rds.stopActivityStream({ ResourceArn }))
  await until('it has stopped', async () => (await describe())?.ActivityStreamStatus === 'stopped')
  kms.destroy()
  assert(!events.some(({ dbUserName }) => dbUserName === 'rdsadmin'), 'sessions of the region are not in it')
  return events
}
