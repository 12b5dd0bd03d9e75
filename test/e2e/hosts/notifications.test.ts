// e2e: release, alone
/** The next manager delivers the notifications that were waiting when the active one lost power. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SNS } from '@aws-sdk/client-sns'
import { WebReceiver } from '../../support/api/notification-receivers.ts'
import { until } from '../../support/harness/waiting.ts'
import { HostsRegion, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { apiOf, eventually, offer } from '../../support/hosts/outside-machine.ts'

it('notifications have no gap after a change of manager', { skip: await hostsProblem() }, async () => {
  using web = await WebReceiver.start()
  await using region = await HostsRegion.create(4)
  const host = region.host(3)
  const url = await offer(region.host(4).machine, web.url)
  for (const { home } of region.hosts) home.environment.BOREALIS_NOTIFICATION_TARGETS = url
  await region.host(1).up('--no-demo')
  await region.grow([region.host(2), host])
  const sns = new SNS(await apiOf(host))
  const { TopicArn } = await eventually('a topic', () => sns.createTopic({ Name: 'team' }))
  await eventually('a subscription', () => sns.subscribe({ TopicArn, Protocol: 'http', Endpoint: `${url}/team` }))
  const { Token, SigningCertURL = '' } = await web.confirmation('/team')
  await eventually('its confirmation', () => sns.confirmSubscription({ TopicArn, Token }))
  const publish = (Message: string) => eventually(Message, () => sns.publish({ TopicArn, Message }))

  await publish('first')
  await web.received('/team', 1)
  web.statusFor = () => undefined
  await publish('second')
  await publish('third')
  const { machines } = await host.statusWhen('it has a manager', (status) =>
    status.machines.some(({ manager }) => manager === 'active'),
  )
  const active = region.host(machines.find(({ manager }) => manager === 'active')?.name)
  await active.machine.powerOff()
  web.statusFor = () => 200
  const last = await until(
    'the backlog',
    () => web.accepted('/team').find(({ Message }) => Message === 'third'),
    SETTLE_MS_MAX,
  )
  // A request or a delivery may have been repeated.
  const texts = web.accepted('/team').map(({ Message }) => Message)
  assert.deepEqual(
    texts.filter((text, i) => text !== texts[i - 1]),
    ['first', 'second', 'third'],
  )
  assert.equal(new URL(last.SigningCertURL ?? '').pathname, new URL(SigningCertURL).pathname)
  sns.destroy()
})
