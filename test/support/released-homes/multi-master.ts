/** A home with the multi-master cluster `shop`, whose two writers have both changed rows and the schema. */
import { MultiMasterCluster } from '../region/multi-master-cluster.ts'
import { RegionHome } from '../region/region-home.ts'
import { pack, SMALL_REGION } from './archive.ts'
import { createCluster } from './clusters.ts'

export async function packMultiMaster(file: string): Promise<void> {
  await using home = await RegionHome.make(SMALL_REGION)
  await home.up()
  const login = { MasterUsername: 'admin', MasterUserPassword: 'Master-Secret-1' }
  const settings = { Engine: 'aurora-mysql', EngineMode: 'multimaster', ...login }
  await createCluster(home, 'shop', settings, ['db.t4g.micro', 'db.t4g.micro'])
  const shop = new MultiMasterCluster(home, 'shop')
  await shop.untilOnline()
  await shop.run(
    'shop-1',
    'CREATE DATABASE d',
    'CREATE TABLE d.ledger (id int AUTO_INCREMENT PRIMARY KEY, writer int)',
    'INSERT INTO d.ledger (writer) VALUES (1), (1)',
  )
  await shop.run(
    'shop-2',
    'ALTER TABLE d.ledger ADD note varchar(20)',
    "INSERT INTO d.ledger VALUES (NULL, 2, 'added')",
  )
  await home.down()
  pack(file, { borealis: home.root })
}
