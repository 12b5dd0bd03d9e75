import assert from 'node:assert/strict'
import { it } from 'node:test'
import { withChecks } from './proxy-messages.ts'

it("checks the arguments of the proxy's calls", () => {
  const calls: unknown[] = []
  const take = (...values: unknown[]): never => calls.push(values) as never
  const methods = withChecks({
    ...{ listening: take, logError: take, callRegion: take },
    ...{ cancelCall: take, acquireDdlLock: take, releaseDdlLock: take },
  })
  for (const [name, method] of Object.entries(methods))
    for (const value of name === 'listening' ? [] : [undefined, null, -1, [], { id: 1 }])
      assert.throws(() => method(value, value), { code: 'InvalidField' }, name)
  assert.equal(calls.length, 0)
  methods.logError('a\nb', `\r\x1b\u2028${'x'.repeat(5000)}`)
  methods.acquireDdlLock(1)
  assert.deepEqual(calls, [['a?b', `???${'x'.repeat(997)}`], [1]])
})
