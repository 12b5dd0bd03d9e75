/** The part of EC2 that infrastructure tools call for databases: VPCs and what belongs to them. */
import { createNetworkTables, Network } from '../../records/network/network.ts'
import { DEFAULT_VPC, defaultGroupId } from '../../records/network/vpc-defaults.ts'
import type { AwsService } from '../calls/service.ts'

export const ec2Service: AwsService = {
  name: 'ec2',
  tables: [createNetworkTables],
  operations: () => import('./ec2-operations.ts'),
  owned: ({ plane }) => {
    const network = new Network(plane)
    return {
      'security group': network.all('security-group').filter(({ id, vpc }) => id !== defaultGroupId(plane.account, vpc))
        .length,
      VPC: network.all('vpc').filter(({ id }) => id !== DEFAULT_VPC).length,
    }
  },
}
