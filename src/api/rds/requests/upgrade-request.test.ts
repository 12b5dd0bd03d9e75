import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { ModifyDBClusterMessage } from '@aws-sdk/client-rds'
import { FakeRegion } from '../../../../test/support/fakes/fake-region.ts'
import { POSTGRES } from '../../../engine/postgres/engine-kind.ts'
import { ApiError } from '../../errors/api-error.ts'
import { OPERATIONS } from '../operation-table.ts'
import { upgradeFrom } from './upgrade-request.ts'

const DEFAULT_18 = 'default.aurora-postgresql18'
const TO_18 = { EngineVersion: '18', AllowMajorVersionUpgrade: true }

describe('an upgrade to another major version', () => {
  let region: FakeRegion
  const call = () => ({
    plane: region.control.accounts.of(undefined).plane,
    nowMs: Date.now(),
    parameters: region.parameters,
  })
  const perform = async (name: string, input: Readonly<Record<string, unknown>>): Promise<void> => {
    await OPERATIONS.get(name)?.(input, call())
    await region.settled()
  }

  before(async () => {
    region = await FakeRegion.start()
    for (const major of ['17', '18']) {
      const group = { DBParameterGroupFamily: `aurora-postgresql${major}`, Description: 'own' }
      await perform('CreateDBClusterParameterGroup', { ...group, DBClusterParameterGroupName: `own${major}` })
      await perform('CreateDBParameterGroup', { ...group, DBParameterGroupName: `own${major}` })
    }
    const cluster = { Engine: 'aurora-postgresql', EngineVersion: '17', MasterUsername: 'root1' }
    for (const [name, group] of [
      ['plain', undefined],
      ['custom', 'own17'],
    ]) {
      const groups = { DBClusterParameterGroupName: group }
      await perform('CreateDBCluster', {
        ...{ ...cluster, ...groups, DBClusterIdentifier: name, MasterUserPassword: 'correct-horse' },
      })
      await perform('CreateDBInstance', {
        ...{ Engine: 'aurora-postgresql', DBInstanceClass: 'db.r6g.large', DBParameterGroupName: group },
        ...{ DBClusterIdentifier: name, DBInstanceIdentifier: `${name}-1` },
      })
    }
  })
  after(() => region[Symbol.asyncDispose]())

  const upgrade = (name: string, input: ModifyDBClusterMessage | object) => {
    const cluster = region.control.cluster(name)
    assert(cluster !== undefined)
    return upgradeFrom({ DBClusterIdentifier: name, ...input }, cluster, call())
  }
  const isRefused = (name: string, input: object, message: RegExp): void =>
    assert.throws(
      () => upgrade(name, input),
      (error) =>
        error instanceof ApiError && error.code === 'InvalidParameterCombination' && message.test(error.message),
    )

  it('gets the latest release and its default parameter groups', () => {
    const latest = POSTGRES.versions.upgradeTargets('17.12').at(-1)?.name
    const expected = { engineVersion: latest, upgradeGroups: { cluster: DEFAULT_18, instance: DEFAULT_18 } }
    assert.deepEqual(upgrade('plain', TO_18), expected)
  })

  it('needs the flag', () => {
    const message = /^The AllowMajorVersionUpgrade flag must be present when upgrading to a new major version\.$/
    isRefused('plain', { EngineVersion: '18' }, message)
  })

  it('needs new groups in place of custom ones, which belong to the earlier version', () => {
    isRefused('custom', TO_18, /^The current DB cluster parameter group own17 is custom\. You must explicitly specify/)
    const withGroup = { ...TO_18, DBClusterParameterGroupName: 'own18' }
    isRefused('custom', withGroup, /^The current DB instance parameter group own17 is custom\./)
    const withBoth = { ...withGroup, DBInstanceParameterGroupName: DEFAULT_18 }
    assert.deepEqual(upgrade('custom', withBoth).upgradeGroups, { cluster: 'own18', instance: DEFAULT_18 })
    isRefused('custom', { ...withBoth, DBClusterParameterGroupName: 'own17' }, /cannot be used for this instance/)
  })

  it('is the only change that can name a group for all instances', () => {
    isRefused('plain', { DBInstanceParameterGroupName: 'own17' }, /can only be specified for an upgrade to a new major/)
  })
})
