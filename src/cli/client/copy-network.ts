/** The network of a cluster that a command copies through the API. */
import type { CreateDBClusterMessage } from '@aws-sdk/client-rds'
import type { PlannedCopy } from '../../control/copy-placement.ts'
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { print } from '../output/print.ts'
import { configuredAccount } from './credentials.ts'

export async function copyNetwork(
  home: Home,
  name: string,
  source: PlannedCopy['source'],
): Promise<Pick<CreateDBClusterMessage, 'DBSubnetGroupName' | 'VpcSecurityGroupIds'>> {
  const account = configuredAccount() ?? null
  const { subnetGroup, securityGroups } = await ask(home, 'placeCopy', { name, account, source }, print)
  return {
    DBSubnetGroupName: subnetGroup,
    ...(securityGroups.length > 0 && { VpcSecurityGroupIds: [...securityGroups] }),
  }
}
