/** Checks the Data API with a cluster that pauses. */
import assert from 'node:assert/strict'
import { SecretsManager } from '@aws-sdk/client-secrets-manager'
import { clientOptions, DataApiCluster, postJson, signingOfHome } from '../../support/api/data-api.ts'
import { until } from '../../support/harness/waiting.ts'
import type { PausingCluster } from '../../support/region/pausing-cluster.ts'

const WAIT_MS = 120_000

export async function checkDataApiResumes(paused: PausingCluster): Promise<void> {
  const { home, name, user: username, password, engine } = paused
  const api = await signingOfHome(home)
  const resourceArn = await home.api(async (rds) => {
    const ResourceArn = (await rds.describeDBClusters({ DBClusterIdentifier: name })).DBClusters?.[0]?.DBClusterArn
    return (await rds.enableHttpEndpoint({ ResourceArn })).ResourceArn ?? ''
  })
  const secret = { Name: `login-${name}`, SecretString: JSON.stringify({ username, password }) }
  const { ARN: secretArn = '' } = await new SecretsManager(clientOptions(api)).createSecret(secret)
  const cluster = new DataApiCluster(name, api, { resourceArn, secretArn })
  const post = (sql: string, more = {}) => cluster.post(sql, { database: '', ...more })

  const { transactionId } = await cluster.client.beginTransaction(cluster.target)
  await assert.rejects(paused.tryToPause(), /a session of/)
  // The request to cancel passes the gateway.
  const sleep = engine === 'mysql' ? 'SELECT SLEEP(600)' : 'SELECT pg_sleep(600)'
  const running =
    engine === 'mysql'
      ? 'information_schema.processlist WHERE info'
      : "pg_stat_activity WHERE state = 'active' AND query"
  const isRunning = async () => (await paused.run(`SELECT 1 FROM ${running} = '${sleep}'`)).length > 0
  const sleeping = post(sleep, { borealis: { statementId: 'nap' } })
  await until('the statement runs', isRunning, WAIT_MS)
  await postJson(api, '/CancelStatement', { resourceArn, statementId: 'nap' })
  assert.match((await sleeping).text, /was cancelled/)
  await until('the statement has ended', async () => !(await isRunning()), WAIT_MS)
  await cluster.end('commit', { transactionId: transactionId ?? '' })

  // Idle sessions end by themselves.
  await paused.pause()
  assert.equal((await post('SELECT 1')).error, 'DatabaseResumingException')
  const answer = async () => {
    const response = await post('SELECT count(*) FROM app.entries')
    return response.error !== 'DatabaseResumingException' && response
  }
  assert.match((await until('the cluster has resumed', answer, WAIT_MS)).text, /"longValue"/)
  await until('its readers run', async () => (await paused.status()).pause?.state === 'running', WAIT_MS)
}
