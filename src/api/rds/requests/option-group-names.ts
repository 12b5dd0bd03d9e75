import { type ClusterEngine, parameterFamily } from '../../../records/resources/parameter-family.ts'

/** `default:aurora-postgresql-17`, `default:aurora-mysql-8-0` */
export const optionGroupName = (engine: string, major: string): string =>
  `default:${engine}-${major.replaceAll('.', '-')}`

export const defaultOptionGroup = (cluster: ClusterEngine): string =>
  optionGroupName(cluster.engine, parameterFamily(cluster).slice(cluster.engine.length))
