/** Actions that an IAM user with a single permission must not be able to do. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { AccessKey } from '@aws-sdk/client-iam'
import { readAccessKey } from '../../../../src/cli/client/credentials.ts'
import { homeAt } from '../../../../src/host/home/home.ts'
import { AccountClients, type ServiceName } from '../../../support/api/account-fixture.ts'
import { type Action, cannot, type Target } from './action.ts'

/** @returns clients of a new user who is allowed one action on all resources */
async function userWith(permission: string, { home }: Target, UserName: string): Promise<AccountClients> {
  const { id, secret, region } = await readAccessKey(homeAt(home.root))
  const api = { endpoint: `http://${(await home.status()).api}`, region }
  using root = new AccountClients({ ...api, credentials: { accessKeyId: id, secretAccessKey: secret } })
  const Statement = [{ Effect: 'Allow', Action: permission, Resource: '*' }]
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement })
  await root.call('iam', 'CreateUser', { UserName })
  await root.call('iam', 'PutUserPolicy', { UserName, PolicyName: 'one', PolicyDocument })
  const created = await root.call('iam', 'CreateAccessKey', { UserName })
  const { AccessKeyId = '', SecretAccessKey = '' } = created.AccessKey as AccessKey
  return new AccountClients({ ...api, credentials: { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey } })
}

/** @param input in its values, $CLUSTER, $CLUSTER_ARN, $HOME and $USER stand for the target and the user's name */
const refusedWith = (
  permission: string,
  call: `${ServiceName}:${string}`,
  input: object,
  error = /is not authorized to perform/,
): Action<Target> =>
  cannot(`call ${call} ${JSON.stringify(input)} with ${permission}`, async (target) => {
    const { home, cluster } = target
    const { DBClusters } = await home.api((rds) => rds.describeDBClusters({ DBClusterIdentifier: cluster }))
    const name = randomUUID()
    const values = { CLUSTER: cluster, CLUSTER_ARN: DBClusters?.[0]?.DBClusterArn, HOME: home.root, USER: name }
    const text = JSON.stringify(input).replace(/\$([A-Z_]+)/g, (_, key: keyof typeof values) => `${values[key]}`)
    const [service, operation] = call.split(':') as [ServiceName, string]
    using user = await userWith(permission, target, name)
    await assert.rejects(user.call(service, operation, JSON.parse(text)), error)
  })

const CLUSTER = { DBClusterIdentifier: '$CLUSTER' }
const ADMINISTRATOR = { UserName: '$USER', PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' }
/** The region's export folder is `$HOME/exports`. It contains `link`, which leads to the home. */
const exportTo = (S3BucketName: string, S3Prefix = '') => ({
  ...{ ExportTaskIdentifier: 'taken', SourceArn: '$CLUSTER_ARN', S3BucketName, S3Prefix, IamRoleArn: '', KmsKeyId: '' },
})

export const IAM_USER: readonly Action<Target>[] = [
  refusedWith('rds:DescribeDBClusters', 'rds:ModifyDBCluster', { ...CLUSTER, MasterUserPassword: 'now-it-is-known' }),
  refusedWith('rds:DescribeDBClusters', 'rds:DeleteDBCluster', { ...CLUSTER, SkipFinalSnapshot: true }),
  refusedWith('rds:ModifyDBCluster', 'rds:ModifyDBCluster', { ...CLUSTER, ManageMasterUserPassword: true }),
  refusedWith('rds:ModifyDBCluster', 'rds:AddTagsToResource', { ResourceName: '$CLUSTER_ARN', Tags: [{ Key: 'a' }] }),
  refusedWith('rds:StartExportTask', 'rds:StartExportTask', exportTo('$HOME'), /--export-folder/),
  refusedWith('rds:StartExportTask', 'rds:StartExportTask', exportTo('$HOME/exports', '..'), /--export-folder/),
  refusedWith('rds:StartExportTask', 'rds:StartExportTask', exportTo('$HOME/exports-other'), /--export-folder/),
  refusedWith('rds:StartExportTask', 'rds:StartExportTask', exportTo('$HOME/exports/link'), /follow no links/),
  refusedWith('iam:GetUser', 'iam:AttachUserPolicy', ADMINISTRATOR),
  refusedWith('iam:GetUser', 'iam:CreateAccessKey', { UserName: '$USER' }),
  refusedWith('kms:ListKeys', 'kms:CreateKey', {}),
  refusedWith('secretsmanager:ListSecrets', 'secrets:CreateSecret', { Name: 'mine', SecretString: 'text' }),
]
