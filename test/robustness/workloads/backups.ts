/** Backups cannot stop unnoticed: every host checks the store, and a verification that loses its manager is cleaned up. */
import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { RDS } from '@aws-sdk/client-rds'
import { homeAt } from '../../../src/host/home/home.ts'
import { S3_CREDENTIALS, S3_REGION, S3Server } from '../../support/fakes/s3-server.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { apiOf, offer } from '../../support/hosts/outside-machine.ts'
import { powerLoss } from '../faults/hosts.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

/** The clusters in a manager's database, with the hidden ones. */
function recordedClusters({ home }: RegionHost): unknown[] {
  using database = new DatabaseSync(homeAt(home.root).control, { readOnly: true, timeout: 5000 })
  return database
    .prepare('SELECT name FROM cluster')
    .all()
    .map(({ name }) => name)
}

async function storeEvents(host: RegionHost): Promise<string[]> {
  const rds = new RDS(await apiOf(host))
  const { Events = [] } = await rds
    .describeEvents({ EndTime: new Date(Date.now() + 60_000) })
    .finally(() => rds.destroy())
  return Events.flatMap(({ Message = '' }) => /^host-\d can.* use the backup store/.exec(Message)?.[0] ?? [])
}

export const backups: HostsWorkload = async (topology, resources) => {
  const [first, second, third] = topology.hosts
  const endpoint = await offer(topology.outside.machine, resources.use(await S3Server.start()).endpoint)
  const settings = {
    BOREALIS_BACKUP_STORE: `s3://backups/store?endpoint=${endpoint}&region=${S3_REGION}`,
    AWS_ACCESS_KEY_ID: S3_CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: S3_CREDENTIALS.secretAccessKey,
    AWS_PROFILE: '',
    AWS_EC2_METADATA_DISABLED: 'true',
  }
  const configure = (host: RegionHost, changes = {}) => Object.assign(host.home.environment, settings, changes)
  topology.setEnvironment(settings)
  return {
    async start() {
      const token = await first.borealis('host', 'invite', '--address', first.machine.address)
      const before = readdirSync(second.home.root)
      configure(second, { AWS_ACCESS_KEY_ID: '' })
      await assert.rejects(second.join(token), /this host cannot use the backup store: .* needs credentials/)
      configure(second, { AWS_SECRET_ACCESS_KEY: 'wrong' })
      await assert.rejects(second.join(token), /this host cannot use the backup store: .*SignatureDoesNotMatch/)
      assert.deepEqual(readdirSync(second.home.root), before)
      assert.equal((await first.home.status()).machines.length, 1)
      configure(second)
    },
    checks: {
      async 'only the periodic check notices that a standby has lost its credentials'() {
        await third.borealis('down')
        configure(third, { AWS_SECRET_ACCESS_KEY: 'wrong' })
        await third.up()
        const states = (wanted: string) =>
          first.statusWhen(wanted, ({ machines }) => `${machines.map(({ backupStore }) => backupStore)}` === wanted)
        await states('ok,ok,failed')
        const list = await second.borealis('host', 'list')
        assert.match(list, /^host-3 .* standby .* failed$.*^host-3: cannot use the backup store: /ms)
        assert.match(await second.metrics(), /store_up\{host="host-2"\} 1\n.*store_up\{host="host-3"\} 0\n/)
        await third.borealis('down')
        configure(third)
        await third.up()
        await states('ok,ok,ok')
        assert.deepEqual(await storeEvents(second), [
          'host-3 cannot use the backup store',
          'host-3 can use the backup store',
        ])
        await first.statusWhen('a host may be lost', ({ hostLossWarning }) => hostLossWarning === null)
      },
    },
    async across(inject, _, fault) {
      // The verification runs on the active manager's host, which is the first one.
      if (fault !== powerLoss('active manager').name) return void (await inject())
      const lost = assert.rejects(second.borealis('backup', 'verify', 'demo'), /the active manager was lost/)
      const instances = join(first.home.root, 'instances')
      const copy = await until(
        'the copy starts',
        () => readdirSync(instances).find((name) => /^verify-/.test(name)),
        SETTLE_MS_MAX,
      )
      assert.doesNotMatch(JSON.stringify(await first.home.status()), /verify-/)
      const { heal } = await inject()
      await lost
      const { machines } = await second.statusWhen('a takeover', ({ machines: [old] }) => old?.state === 'silent')
      const active = topology.region.host(machines.find(({ manager }) => manager === 'active')?.name)

      // The log that waited on the lost host may have left a gap.
      const isWaiting = (error: Error) =>
        pause(1000).then(() => void assert.match(error.message, /waiting for a base backup/))
      const output = await until(
        'it passes',
        () => third.borealis('backup', 'verify', 'demo').catch(isWaiting),
        SETTLE_MS_MAX,
      )
      assert.match(output, /demo: verified in/)
      const metrics = await third.metrics()
      assert.match(metrics, /^borealis_backup_verified_timestamp_seconds\{cluster="demo"\} \d+/m)
      assert.doesNotMatch(metrics, /store_up\{host="host-1"\}|verify-/)
      await until(
        'the copies are deleted',
        () => pause(500).then(() => !`${recordedClusters(active)}`.includes('verify-')),
        SETTLE_MS_MAX,
      )

      await heal()
      await until('the lost host has deleted its copy', () => !existsSync(join(instances, copy)), SETTLE_MS_MAX)
    },
  }
}
