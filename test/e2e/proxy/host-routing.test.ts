// e2e: always
/** The routing that a host arranges for clients on other machines, in a network namespace. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  CLIENT_RULE_COMMANDS,
  clientRules,
  externalRoute,
  PRESENT,
  routingTarget,
} from '../../../src/host/machine/local-routes.ts'
import { Network, networkProblem } from '../../support/hosts/network.ts'

const RANGE = '10.66.1.0/24'

describe('the routing of a host', { skip: await networkProblem() }, () => {
  it('is changed and restored, without touching what an administrator has added', async (context) => {
    const network = await Network.create(1)
    context.after(() => network.close())
    const host = network.host(1)
    const routing = async () => (await host.ip('rule list', 'route list table all')).replace(/^.*::.*\n/gm, '')
    const settings = [
      { setting: clientRules, range: undefined },
      { setting: externalRoute, range: RANGE },
    ]
    const read = () =>
      host.namespace.inside(() => settings.map(({ setting, range }) => setting.read(routingTarget(range))))
    const write = (value: string) =>
      host.namespace.inside(() => {
        for (const { setting, range } of settings) setting.write(routingTarget(range), value)
      })
    const before = await routing()
    assert.deepEqual(read(), ['missing', 'missing'])
    write(PRESENT)
    write(PRESENT)
    assert.deepEqual(read(), [PRESENT, PRESENT])
    assert.equal((await routing()).match(/from 127\.20\.0\.0\/16 lookup 7400/g)?.length, 1)
    assert.equal(clientRules.read(host.namespace.inside(() => routingTarget())), undefined)
    write('missing')
    assert.equal(await routing(), before)

    await host.ip(...CLIENT_RULE_COMMANDS.map((command) => command.slice(3)), `route add local ${RANGE} dev lo`)
    write('missing')
    assert.deepEqual(read(), [PRESENT, PRESENT])
  })
})
