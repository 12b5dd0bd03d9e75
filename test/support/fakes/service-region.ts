/** The region and the buckets behind an engine's calls of S3 and Lambda. Its role may use all objects except `files/private/`. */
import { mkdir, mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { accountDatabase } from '../../../src/records/accounts/account.ts'
import { addAssociatedRole } from '../../../src/records/resources/associated-roles.ts'
import { putIdentity } from '../../../src/services/iam/identity-records.ts'
import { FakeRegion } from './fake-region.ts'
import { S3_CREDENTIALS, S3Server } from './s3-server.ts'

export const CLUSTER = 'cluster-TEST'

/** @param action allowed besides reading and writing objects @param features those for which the cluster has the role */
export async function startServices(resources: AsyncDisposableStack, action: string, features: readonly string[]) {
  const plane = resources.use(await FakeRegion.start()).control
  const folder = resources.use(await mkdtempDisposable(join(tmpdir(), 'borealis-buckets-'))).path
  await mkdir(join(folder, 'files', 'private'), { recursive: true })
  const s3 = resources.use(await S3Server.start())
  for (const [name, value] of Object.entries({
    BOREALIS_BUCKETS: `${folder}, ${s3.location}`,
    BOREALIS_FUNCTIONS: join(folder, 'functions.json'),
    AWS_ACCESS_KEY_ID: S3_CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: S3_CREDENTIALS.secretAccessKey,
  })) {
    resources.adopt(process.env[name], (earlier) => {
      if (earlier === undefined) delete process.env[name]
      else process.env[name] = earlier
    })
    process.env[name] = value
  }
  const Statement = [
    { Effect: 'Allow', Action: ['s3:GetObject', 's3:PutObject', action], Resource: '*' },
    { Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::files/private/*' },
  ]
  const database = accountDatabase(plane.database, undefined)
  putIdentity(database, {
    ...{ kind: 'role', name: 'shop', id: 'AROATEST', path: '/', createdMs: 0, attached: [] },
    inline: { all: JSON.stringify({ Version: '2012-10-17', Statement }) },
    role: { trust: '{}', description: '', maxSessionSeconds: 3600 },
  })
  const arn = `arn:aws:iam::${plane.account}:role/shop`
  for (const feature of features) addAssociatedRole(database, CLUSTER, { arn, feature })
  return { plane, folder, s3 }
}
