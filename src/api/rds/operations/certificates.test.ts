import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { it } from 'node:test'
import * as rds from '@aws-sdk/client-rds'
import { suiteApi } from '../../../../test/support/api/api-server.ts'
import { until } from '../../../../test/support/harness/waiting.ts'

const [FIRST, SECOND] = ['rds-ca-ecc256-g1', 'rds-ca-ecc256-g2']
const api = suiteApi()

it('an instance gets certificates of the authority that a request names, without a restart', async () => {
  const { fake, client } = api
  const { issuer } = new X509Certificate(fake.authority.add().certificate)
  const { Certificates, DefaultCertificateForNewLaunches } = await client.send(new rds.DescribeCertificatesCommand({}))
  assert.deepEqual(
    Certificates?.map((each) => each.CertificateIdentifier),
    [FIRST, SECOND],
  )
  assert.equal(DefaultCertificateForNewLaunches, FIRST)
  const [DBClusterIdentifier, DBInstanceIdentifier] = ['demo', 'demo-1']
  const Engine = 'aurora-postgresql'
  const login = { MasterUsername: 'postgres', MasterUserPassword: 'correct-horse' }
  await client.send(new rds.CreateDBClusterCommand({ DBClusterIdentifier, Engine, ...login }))
  await fake.settled()
  const create = { DBInstanceIdentifier, DBClusterIdentifier, Engine, DBInstanceClass: 'db.t4g.small' }
  const unknown = { name: 'CertificateNotFoundFault' }
  await assert.rejects(
    client.send(new rds.CreateDBInstanceCommand({ ...create, CACertificateIdentifier: 'rds-ca-2019' })),
    unknown,
  )
  await client.send(new rds.CreateDBInstanceCommand(create))
  await fake.settled()
  const modify = (CACertificateIdentifier: string) =>
    client.send(new rds.ModifyDBInstanceCommand({ DBInstanceIdentifier, CACertificateIdentifier }))
  await assert.rejects(modify('rds-ca-rsa2048-g2'), { ...unknown, message: /Valid are .*rds-ca-rsa2048-g1/ })
  const { DBInstance } = await modify(SECOND)
  assert.deepEqual(
    [DBInstance?.CACertificateIdentifier, DBInstance?.CertificateDetails?.CAIdentifier],
    [SECOND, SECOND],
  )
  const running = fake.instance(DBInstanceIdentifier) ?? assert.fail('the instance does not run')
  await until('it has the certificate', () => new X509Certificate(running.certificate).issuer === issuer)
  assert.equal(running.request.run, 1)
  const choice = (input: rds.ModifyCertificatesMessage) => client.send(new rds.ModifyCertificatesCommand(input))
  const { Certificate } = await choice({ CertificateIdentifier: SECOND })
  assert.deepEqual([Certificate?.CertificateIdentifier, Certificate?.CustomerOverride], [SECOND, true])
  assert.equal((await choice({ RemoveCustomerOverride: true })).Certificate?.CertificateIdentifier, FIRST)
  await assert.rejects(choice({}), { name: 'InvalidParameterCombination' })
  // The default replaces one that was deleted.
  fake.authority.remove(SECOND)
  const { DBInstances } = await client.send(new rds.DescribeDBInstancesCommand({}))
  assert.equal(DBInstances?.[0]?.CACertificateIdentifier, FIRST)
})

it("an authority with one of AWS's names exists from the first request that names it", async () => {
  const { client } = api
  const [RSA, ECC] = ['rds-ca-rsa2048-g1', 'rds-ca-ecc384-g1']
  const listed = async (input: rds.DescribeCertificatesMessage) =>
    (await client.send(new rds.DescribeCertificatesCommand(input))).Certificates?.map(
      (each) => each.CertificateIdentifier,
    )
  const create = (DBInstanceClass: string) =>
    client.send(
      new rds.CreateDBInstanceCommand({
        ...{ DBInstanceIdentifier: 'demo-2', DBClusterIdentifier: 'demo', Engine: 'aurora-postgresql' },
        ...{ DBInstanceClass, CACertificateIdentifier: RSA },
      }),
    )
  await assert.rejects(create('db.wrong'), /Invalid DB Instance class/)
  assert.deepEqual(await listed({}), [FIRST])
  assert.equal((await create('db.t4g.small')).DBInstance?.CACertificateIdentifier, RSA)
  assert.deepEqual(await listed({ CertificateIdentifier: ECC }), [ECC])
  assert.deepEqual((await listed({}))?.toSorted(), [FIRST, ECC, RSA])
})
