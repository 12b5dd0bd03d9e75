import assert from 'node:assert/strict'
import { it } from 'node:test'
import { configuredBuckets } from './bucket-list.ts'
import { functionName } from './function-list.ts'

it('functions can be named by all of AWS’s forms, and by nothing else', () => {
  const forms = [
    ...[
      'resize',
      'resize:7',
      'resize:$LATEST',
      '123456789012:function:resize',
      '123456789012:resize',
      'function:resize',
    ],
    ...[
      'arn:aws:lambda:eu-west-1:123456789012:function:resize',
      'arn:aws:lambda:eu-west-1:123456789012:function:resize:7',
    ],
  ]
  for (const form of forms) assert.equal(functionName(form), 'resize', form)
  for (const form of ['', 'a b', '../resize', 'http://127.0.0.1/', 'arn:aws:s3:::resize', 'a:b:c'])
    assert.throws(() => functionName(form), { name: 'UserError' }, form)
})

it('buckets are configured as folders and locations in S3', () => {
  const list = (text: string) => configuredBuckets({ BOREALIS_BUCKETS: text })
  assert.deepEqual(list(''), [])
  assert.deepEqual(list('/srv/buckets, s3://shop/in?region=eu-west-1,'), [
    '/srv/buckets',
    's3://shop/in?region=eu-west-1',
  ])
  for (const text of ['buckets', 's3://', '/a,b']) assert.throws(() => list(text), text)
})
