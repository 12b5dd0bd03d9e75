/** The next manager delivers the notifications that were waiting when the active one was lost. */

import assert from 'node:assert/strict'
import { SNS } from '@aws-sdk/client-sns'
import { WebReceiver } from '../../support/api/notification-receivers.ts'
import { until } from '../../support/harness/waiting.ts'
import { SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { apiOf, eventually, offer } from '../../support/hosts/outside-machine.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

export const notifications: HostsWorkload = async (topology, resources) => {
  const web = resources.use(await WebReceiver.start())
  const url = await offer(topology.outside.machine, web.url)
  topology.setEnvironment({ BOREALIS_NOTIFICATION_TARGETS: url })
  let topics = 0
  return {
    async across(inject) {
      const sns = resources.adopt(new SNS(await apiOf(topology.hosts[2])), (client) => client.destroy())
      const path = `/team-${++topics}`
      const { TopicArn } = await eventually('a topic', () => sns.createTopic({ Name: path.slice(1) }))
      await eventually('a subscription', () => sns.subscribe({ TopicArn, Protocol: 'http', Endpoint: url + path }))
      const { Token, SigningCertURL = '' } = await web.confirmation(path)
      await eventually('its confirmation', () => sns.confirmSubscription({ TopicArn, Token }))
      const publish = (Message: string) => eventually(Message, () => sns.publish({ TopicArn, Message }))
      await publish('first')
      await web.received(path, 1)
      web.statusFor = () => undefined
      await publish('second')
      await publish('third')

      await inject()
      web.statusFor = () => 200
      // A delivery can be repeated, and a message that has failed can be overtaken.
      const texts = () => new Set(web.accepted(path).map(({ Message }) => Message))
      await until('the backlog', () => texts().size >= 3, SETTLE_MS_MAX)
      assert.deepEqual(texts(), new Set(['first', 'second', 'third']))
      assert.equal(new URL(web.accepted(path).at(-1)?.SigningCertURL ?? '').pathname, new URL(SigningCertURL).pathname)
    },
  }
}
