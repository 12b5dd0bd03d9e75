/** Finds out whether the reader that a failover would promote could do the writer's work. Pure. */
import { sizeText } from '../../system/text/size-text.ts'
import type { Finding } from './finding.ts'

/** An instance with the most that it can get: for `db.serverless`, the cluster's maximum capacity. */
export interface SizedInstance {
  readonly name: string
  readonly resourceId: string
  readonly instanceClass: string
  readonly vcpus: number
  readonly memoryBytes: number
}

/** The measured demand on the writer. */
export interface WriterDemand {
  /** The processors that it has used in its busiest five minutes of the last day. */
  readonly vcpus: number
  readonly volumeBytes: number
}

/** A new writer also has to recover and to fill its caches. */
const PROCESSOR_SHARE_MAX = 0.8

/** @param reader the one that would be promoted */
export function smallReader(writer: SizedInstance, reader: SizedInstance, demand: WriterDemand): Finding | undefined {
  const { vcpus: usedVcpus, volumeBytes } = demand
  const lacksProcessors = reader.vcpus < writer.vcpus && usedVcpus > reader.vcpus * PROCESSOR_SHARE_MAX
  const lacksMemory = reader.memoryBytes < Math.min(writer.memoryBytes, volumeBytes)
  if (!lacksProcessors && !lacksMemory) return undefined
  const ofProcessors = `In its busiest five minutes of the last day, the writer used ${usedVcpus.toFixed(1)} vCPUs; the reader has ${reader.vcpus}.`
  const ofMemory = `The data takes ${sizeText(volumeBytes)}. The writer has ${sizeText(writer.memoryBytes)} of memory for it, the reader ${sizeText(reader.memoryBytes)}.`
  return {
    type: 'small_reader',
    subject: reader.resourceId,
    instanceId: reader.resourceId,
    severity: lacksProcessors ? 'high' : 'medium',
    detection: `The reader ${reader.name} is too small to take over`,
    recommendation: `Give it the writer's class, ${writer.instanceClass}, or give a larger reader a lower promotion tier`,
    description: `A failover would promote ${reader.name} (${reader.instanceClass}) in place of ${writer.name}. Changing its class restarts it.`,
    reason: [...(lacksProcessors ? [ofProcessors] : []), ...(lacksMemory ? [ofMemory] : [])].join(' '),
    action: `aws rds modify-db-instance --db-instance-identifier ${reader.name} --db-instance-class ${writer.instanceClass} --apply-immediately`,
  }
}
