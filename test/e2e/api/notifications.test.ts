// e2e: if-time
/** A real region delivers its events, also those that were waiting when it was killed or stopped. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { RDS } from '@aws-sdk/client-rds'
import { SNS } from '@aws-sdk/client-sns'
import { WebReceiver } from '../../support/api/notification-receivers.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

it('events are delivered in order and without a gap across a crash and a restart', async () => {
  using web = await WebReceiver.start()
  await using home = await RegionHome.make(['--no-demo'])
  home.environment.BOREALIS_NOTIFICATION_TARGETS = web.url
  await home.up()
  const signing = await home.api(async ({ config }) => ({
    region: await config.region(),
    credentials: await config.credentials(),
  }))
  const { api, pid } = await home.status()
  const options = { ...signing, endpoint: `http://${api}` }
  const [sns, rds] = [new SNS(options), new RDS(options)]
  const { TopicArn } = await sns.createTopic({ Name: 'team', Attributes: { KmsMasterKeyId: 'alias/aws/sns' } })
  await sns.subscribe({ TopicArn, Protocol: 'http', Endpoint: `${web.url}/team` })
  const { SubscribeURL = '', SigningCertURL = '' } = await web.confirmation('/team')
  assert.equal((await fetch(SubscribeURL)).status, 200)
  assert.match(await (await fetch(SigningCertURL)).text(), /BEGIN CERTIFICATE/)
  const selection = { SourceType: 'db-cluster', EventCategories: ['creation'] }
  await rds.createEventSubscription({ SubscriptionName: 'team', SnsTopicArn: TopicArn, ...selection })
  const cluster = { Engine: 'aurora-postgresql', MasterUsername: 'app', MasterUserPassword: 'correct-horse' }
  const create = (DBClusterIdentifier: string) =>
    home.api((each) => each.createDBCluster({ ...cluster, DBClusterIdentifier }))

  await create('first')
  await web.received('/team', 1)
  web.statusFor = () => undefined
  await create('second')
  await until('the delivery hangs', () => web.at('/team').length === 2)
  await create('third')
  process.kill(pid, 'SIGKILL')
  await until('the region is gone', () => !home.processes().includes(pid))
  await home.up()
  await until('the delivery hangs again', () => web.at('/team').length >= 3)
  await create('fourth')
  await home.down()
  web.statusFor = () => 200
  await home.up()
  const sources = (await web.received('/team', 4)).map(({ Message = '' }) => JSON.parse(Message)['Source ID'])
  assert.deepEqual(sources, ['first', 'second', 'third', 'fourth'])
})
