/** Each entry of docs/reference/lifetimes.md has a test that injects a clock. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { root } from './source-file.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const OWN = 'test/integration/lifetimes.test.ts'

/** The file and a part of the title of each entry's test. */
const TESTS: Readonly<Record<string, readonly [string, string]>> = {
  'CA of instances': ['src/control/certificate-upkeep.test.ts', 'a weekly event in its last year'],
  'instance certificate': ['src/control/certificate-upkeep.test.ts', 'are renewed every 30 days'],
  'API certificate': [OWN, 'is replaced 60 days before'],
  'certificate of the IAM login server': [OWN, 'is renewed daily'],
  'host certificate': ['src/host/relay/relay.test.ts', 'after a third of its lifetime'],
  'CA of hosts': [OWN, 'the CA of hosts lasts'],
  'certificate for paired regions': [OWN, 'for paired regions is renewed'],
  'certificate that signs notifications': [OWN, 'lasts 20 years'],
  'host invitation': [OWN, 'ends after 15 minutes'],
  'IAM authentication token': ['src/api/rds-db/login-token.test.ts', 'is accepted for 15 minutes'],
  'temporary credentials': ['src/api/iam/iam.test.ts', 'for users, which expire'],
  'presigned URL': ['src/api/signature/verify.test.ts', 'are valid until they expire'],
  'managed master password': ['src/api/rds/requests/managed-password.test.ts', 'are rotated after seven days'],
  'material of a KMS key with rotation': ['src/services/keys/key-service.test.ts', 'which happens when it is due'],
  'KMS key pending deletion': ['src/services/keys/key-service.test.ts', 'when their deletion is due'],
  'deleted secret': [OWN, 'after its recovery window'],
  'maintenance mode': ['src/control/maintenance-mode.test.ts', 'and expires for the region'],
  'stopped cluster': [OWN, 'starts after 7 days'],
  'clone with an expiry': ['src/control/branches.test.ts', 'also long after its end'],
  'volume history': ['src/cluster/volumes/history-retention.test.ts', 'is kept for the retention period'],
  'continuous backup': ['src/jobs/archives/clock-changes.test.ts', 'deletes what has expired'],
  'automated snapshots': ['src/jobs/snapshots/snapshot-schedule.test.ts', 'are deleted after the retention period'],
  'etcd history': ['test/e2e/hosts/etcd-upkeep.test.ts', 'is compacted after an hour'],
  events: ['src/records/clusters/stores.test.ts', 'for 14 days'],
  'engine log files': ['src/engine/logs/log-expiry.test.ts', 'are deleted after three days'],
  'CloudWatch logs': ['src/services/logs/log-exports.test.ts', 'are deleted after their retention'],
  'CloudWatch metrics': ['src/services/metrics/metric-history.test.ts', 'are kept for a day'],
  'alarm history': [OWN, 'shows 30 days'],
  'auto scaling activities': [OWN, 'after 42 days'],
  'Performance Insights history': ['src/insights/load-history.test.ts', 'keeps seconds for 7 days'],
  recommendations: ['src/jobs/recommendations/evidence.test.ts', 'was not confirmed for 30 days'],
  'usage for cost estimates': [OWN, 'after 127 days'],
  'activity streams in the home': ['src/jobs/activity/activity-targets.test.ts', 'gets a file for each hour'],
  'failing notification': [OWN, 'is discarded after a day'],
}

it('each entry of docs/reference/lifetimes.md has a test', () => {
  const [tested = ''] = read('docs/reference/lifetimes.md').split('## Data without an expiry')
  const items = [...tested.matchAll(/^\| (?!item )(.+?) \|/gm)].map(([, item]) => item)
  assert.deepEqual(items, Object.keys(TESTS))
  for (const [path, title] of Object.values(TESTS)) assert.ok(read(path).includes(title), `${path} lacks "${title}"`)
})
