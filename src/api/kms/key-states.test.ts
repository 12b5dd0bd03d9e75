/** AWS's table of key states: https://docs.aws.amazon.com/kms/latest/developerguide/key-state.html */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AccountClients } from '../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../test/support/api/api-server.ts'

const OK = 'succeeds'
const DISABLED = 'DisabledException'
const INVALID = 'KMSInvalidStateException'

/** Results for a key that is enabled, is disabled, and waits for its deletion. */
const TABLE: readonly (readonly [operations: string, results: readonly string[]])[] = [
  ['DescribeKey GetKeyPolicy GetKeyRotationStatus PutKeyPolicy DeleteAlias RetireGrant RevokeGrant', [OK, OK, OK]],
  ['ListAliases ListGrants ListKeyPolicies ListKeyRotations ListResourceTags', [OK, OK, OK]],
  ['CreateAlias UpdateAlias UpdateKeyDescription TagResource UntagResource', [OK, OK, INVALID]],
  ['EnableKey DisableKey ScheduleKeyDeletion', [OK, OK, INVALID]],
  ['Encrypt Decrypt ReEncrypt GenerateDataKey GenerateDataKeyWithoutPlaintext', [OK, DISABLED, INVALID]],
  ['CreateGrant EnableKeyRotation DisableKeyRotation RotateKeyOnDemand', [OK, DISABLED, INVALID]],
  ['CancelKeyDeletion', [INVALID, INVALID, OK]],
]

describe('the state of a key decides the result of', () => {
  const api = suiteApi()

  /** @param change the operation that gives a new key its state */
  async function resultOf(operation: string, change: string): Promise<string> {
    using clients = new AccountClients(api)
    const call = (name: string, input: Record<string, unknown>) => clients.call('kms', name, input)
    const { KeyId } = (await call('CreateKey', {})).KeyMetadata as { KeyId: string }
    const request = {
      ...{ KeyId, TargetKeyId: KeyId, DestinationKeyId: KeyId, AliasName: `alias/${KeyId}`, Description: '' },
      ...{ GranteePrincipal: `arn:aws:iam::${api.plane.account}:root`, Operations: ['Decrypt'] },
      ...{ Plaintext: Buffer.of(1), NumberOfBytes: 32, Policy: api.plane.security.keys.defaultPolicy() },
      ...{ Tags: [{ TagKey: 'a', TagValue: 'b' }], TagKeys: ['a'] },
    }
    if (/(Delete|Update)Alias/.test(operation)) await call('CreateAlias', request)
    const { GrantId } = /Re.*Grant/.test(operation) ? await call('CreateGrant', request) : { GrantId: undefined }
    const { CiphertextBlob } = await call('Encrypt', request)
    await call(change, request)
    return call(operation, { ...request, GrantId, CiphertextBlob }).then(
      () => OK,
      ({ name }: Error) => name,
    )
  }

  for (const [operations, expected] of TABLE)
    for (const operation of operations.split(' '))
      it(operation, async () => {
        const results = ['EnableKey', 'DisableKey', 'ScheduleKeyDeletion'].map((each) => resultOf(operation, each))
        assert.deepEqual(await Promise.all(results), expected)
      })
})
