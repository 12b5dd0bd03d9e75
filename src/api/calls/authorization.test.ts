import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import type { ControlPlane } from '../../control/interface/control-plane.ts'
import { putIdentity } from '../../services/iam/identity-records.ts'
import { ApiError } from '../errors/api-error.ts'
import { IAM } from '../iam/iam-operations.ts'
import { KMS } from '../kms/kms-operations.ts'
import { OPERATION_SHAPES } from '../query/shapes.ts'
import { authorizeRds } from '../rds/access.ts'
import { OPERATIONS } from '../rds/operation-table.ts'
import { SECRETS_MANAGER } from '../secrets-manager/secrets-manager-operations.ts'
import type { RequestContext } from './service.ts'

/** Values with which requests get as far as possible, by the names of members. */
async function valuesFor(plane: ControlPlane): Promise<Readonly<Record<string, unknown>>> {
  const { keys, secrets } = plane.security
  const key = await keys.create({ description: '', policy: keys.defaultPolicy() }, (each) => each)
  const secret = { arn: secrets.newArn('s'), name: 's', description: '', kmsKey: null }
  const version = await secrets.encrypt(secret, 'x')
  secrets.transaction(() => secrets.add(secrets.create(secret), version, ['AWSCURRENT']))
  return {
    ...{ KeyId: key.id, DestinationKeyId: key.id, TargetKeyId: key.id, Plaintext: Buffer.from('x') },
    CiphertextBlob: await keys.encrypt(key, Buffer.from('x'), {}),
    ...{ AliasName: 'alias/a', KeySpec: 'AES_256', Policy: keys.defaultPolicy(), TagKeys: ['a'] },
    ...{ GranteePrincipal: `arn:aws:iam::${plane.account}:user/a`, Operations: ['Decrypt'] },
    ...{ SecretId: 's', Name: 'other', SecretString: 'x', Filters: [], ResourcePolicy: keys.defaultPolicy() },
  }
}

describe('a user without policies', () => {
  let region: FakeRegion
  after(() => region[Symbol.asyncDispose]())
  let context: RequestContext
  let values: Readonly<Record<string, unknown>> = {}
  before(async () => {
    region = await FakeRegion.start()
    const { plane } = region.control.accounts.of(undefined)
    values = await valuesFor(plane)
    const user = { kind: 'user', name: 'a', path: '/', id: 'AIDA', createdMs: 0, inline: {}, attached: [] } as const
    putIdentity(plane.database, user)
    const identity = plane.security.identities.simulated(`arn:aws:iam::${plane.account}:user/a`)
    assert.ok(identity)
    context = {
      ...{ plane, nowMs: Date.now(), requestId: '' },
      caller: { accessKey: '', service: '', identity },
      origin: { address: '127.0.0.1', userAgent: '' },
    } as unknown as RequestContext
  })

  const isUnsupported = ({ code, message }: ApiError): boolean =>
    code !== 'AccessDenied' && /not supported in this region/.test(message)

  /** Requests that the generic values cannot make valid. */
  const INVALID: readonly string[] = ['CreateAlias', 'UpdateAlias', 'DeleteAlias', 'RetireGrant', 'RevokeGrant']

  for (const [name, service] of Object.entries({ IAM, KMS, SECRETS_MANAGER }))
    it(`cannot call any operation of ${name}`, async () => {
      const open: string[] = []
      for (const [operation, { input: shape }] of service.shapes) {
        const members = shape.members.map((member) => member.name).filter((each) => values[each] !== undefined)
        // A data key has a size or a specification.
        const input = Object.fromEntries(members.map((each) => [each, values[each]]))
        const error = await service.run(operation, input, context).then(
          () => new Error('it succeeded'),
          (problem: unknown) => problem as Error,
        )
        const isRefused = error instanceof ApiError && (error.code === 'AccessDenied' || isUnsupported(error))
        if (!isRefused) open.push(`${operation}: ${error.message}`)
      }
      assert.deepEqual(
        open.filter(
          (each) => !INVALID.some((operation) => each.startsWith(`${operation}:`) && !each.includes('succeeded')),
        ),
        [],
      )
    })

  it('cannot delete a secret that does not exist', async () => {
    const input = { SecretId: 'nothing', ForceDeleteWithoutRecovery: true }
    await assert.rejects(SECRETS_MANAGER.run('DeleteSecret', input, context), { code: 'AccessDenied' })
  })

  it('cannot call any operation of RDS', () => {
    for (const operation of OPERATIONS.keys()) {
      assert.ok(OPERATION_SHAPES.has(operation))
      assert.throws(() => authorizeRds(context, operation, {}), { code: 'AccessDenied' }, operation)
    }
  })
})
