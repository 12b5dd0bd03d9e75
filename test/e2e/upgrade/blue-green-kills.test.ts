// e2e: release
/** Kills the region, blue's writer or green's writer once in each stage of a deployment that lasts long enough to be seen. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { DeploymentDescription } from '../../../src/jobs/blue-green/deployment-description.ts'
import { isSwitching, type Stage } from '../../../src/jobs/blue-green/deployment-stages.ts'
import { DeployedCluster, SMALL_REGION, STAGE_MS_MAX } from '../../support/blue-green/deployed-cluster.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { DRIVERS, suiteOptions } from '../../support/pool/pooled-drivers.ts'
import { identities, instanceProcesses, signalAll } from '../../support/region/instance-processes.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const VICTIMS = ['region', 'blue', 'green'] as const

/** @returns false if the victim does not run */
async function kill(home: RegionHome, victim: (typeof VICTIMS)[number], now: DeploymentDescription): Promise<boolean> {
  const { pid, instances } = await home.status()
  if (victim === 'region') {
    signalAll(identities([pid]), 'SIGKILL')
    await until('it is gone', () => identities([pid]).length === 0)
    await home.up()
    return true
  }
  const writer = instances.find(({ cluster, state }) => cluster === now[victim] && state === 'available')
  if (writer === undefined) return false
  signalAll(instanceProcesses(writer), 'SIGKILL')
  await until('it is noticed', async () => (await home.status()).instances.every((each) => each.pid !== writer.pid))
  return true
}

for (const driver of DRIVERS)
  for (const victim of VICTIMS)
    it(`${driver.engine} loses no commit when ${victim} is killed in each stage`, suiteOptions(driver), async (t) => {
      await using home = await RegionHome.make(SMALL_REGION)
      await home.up()
      await home.borealis('failure-detection', 'shared')
      const shop = await DeployedCluster.in(home, driver)
      await shop.create(0, { DBClusterParameterGroupName: await shop.createGroup('from') })
      using ledger = shop.startLedger()
      await shop.deploy()
      const killedIn = new Set<Stage>()
      let lastKillMs = performance.now()
      for (let now = await shop.find(); now !== undefined; now = await shop.find()) {
        const { id: BlueGreenDeploymentIdentifier, stage, status, details } = now
        assert(stage !== 'ended' && performance.now() - lastKillMs < STAGE_MS_MAX, details)
        if (!killedIn.has(stage) && (await kill(home, victim, now))) {
          killedIn.add(stage)
          lastKillMs = performance.now()
          console.log(`killed ${victim} in ${stage}: ${details}`)
        } else if (stage === 'following' && /no lag|behind/.test(details)) {
          await shop.checkOrders(ledger)
          await home.api((rds) =>
            status === 'SWITCHOVER_COMPLETED'
              ? rds.deleteBlueGreenDeployment({ BlueGreenDeploymentIdentifier })
              : rds.switchoverBlueGreenDeployment({ BlueGreenDeploymentIdentifier }),
          )
        } else await pause(isSwitching(stage) ? 2 : 20)
      }
      t.diagnostic(`killed in ${[...killedIn].join(', ')}`)
      await shop.checkOrders(ledger)
      await (await DeployedCluster.in(home, driver, 'shop-old1')).settled()
      await shop.assertClean('shop', 'shop-old1')
    })
