import { type MaintenanceStatus, targetText } from '../../control/interface/maintenance-commands.ts'
import { durationText } from './branches.ts'

export const maintenanceText = ({ host, until, remainingMs }: MaintenanceStatus): string =>
  `${targetText(host)} is in maintenance mode until ${until.replace(/\.\d+Z$/, 'Z')} (${durationText(Math.ceil(remainingMs / 1000) * 1000)} left): no automatic failovers, moves or rebuilds`
