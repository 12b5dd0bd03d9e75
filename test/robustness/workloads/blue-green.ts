/** A deployment is created, switched over and deleted during each fault. It loses no commit, and never opens both sides. */
import assert from 'node:assert/strict'
import { DeployedCluster, type OrdersLedger, STAGE_MS_MAX } from '../../support/blue-green/deployed-cluster.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import type { Driver } from '../../support/pool/pooled-drivers.ts'
import type { Workload } from '../scenario.ts'
import type { OneHost } from '../topologies/one-host.ts'

export const blueGreen =
  (driver: Driver): Workload<OneHost, object> =>
  ({ home }, resources) => {
    let shop: DeployedCluster
    let ledger: OrdersLedger
    let last: unknown
    /** The region can be killed during any request. */
    const note = (error: unknown): null => {
      last = error
      return null
    }

    /** Waits until replication runs. @returns undefined if the deployment is deleted instead */
    async function atRest() {
      const isAtRest = async () => {
        await pause(200)
        const now = await shop.find().catch(note)
        last = now?.details ?? last
        assert.notEqual(now?.stage, 'ended', `${last}`)
        return (now === undefined || (now?.stage === 'following' && /no lag|behind/.test(now.details))) && { now }
      }
      return (await until('the deployment is at rest', isAtRest, STAGE_MS_MAX, () => last)).now
    }

    return {
      async start() {
        shop = await DeployedCluster.in(home, driver)
        await shop.create(0, { DBClusterParameterGroupName: await shop.createGroup('from') })
        ledger = resources.use(shop.startLedger())
      },
      async across(inject) {
        const { heal } = await inject()
        await (await DeployedCluster.in(home, driver)).deploy()
        // A fault may roll a switchover back.
        for (let now = await atRest(); now; now = await atRest()) {
          await ledger.commits(5)
          await ledger.check('production')
          const request = { BlueGreenDeploymentIdentifier: now.id }
          const isSwitched = now.status === 'SWITCHOVER_COMPLETED'
          await home
            .api((rds) =>
              isSwitched ? rds.deleteBlueGreenDeployment(request) : rds.switchoverBlueGreenDeployment(request),
            )
            .catch(note)
        }
        await heal()
        await shop.checkOrders(ledger)
        await (await DeployedCluster.in(home, driver, 'shop-old1')).settled()
        await shop.assertClean('shop', 'shop-old1')
        await home.deleteCluster('shop-old1')
      },
      history: () => ledger,
    }
  }
