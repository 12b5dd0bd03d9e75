/** Checks that hosts have the memory for new instances of a DSQL cluster. Pure. */
import type { HostHeadroom } from '../../host/interface/host-headroom.ts'
import { sizeText } from '../../system/text/size-text.ts'

/** Twice the memory that supervisor, file server, program and database server occupy together while they are idle. */
export const INSTANCE_BYTES_MIN = 384 << 20

/**
 * @param machines the machine of each new instance
 * @param headroom by machine. One that is missing does not answer; its instances wait for it, or move
 * @returns why the instances do not fit; undefined: they do
 */
export function memoryProblem(
  machines: readonly string[],
  headroom: ReadonlyMap<string, Pick<HostHeadroom, 'availableBytes'>>,
): string | undefined {
  for (const [machine, { availableBytes }] of headroom) {
    const count = machines.filter((each) => each === machine).length
    if (count * INSTANCE_BYTES_MIN <= availableBytes) continue
    const needed = `${count} more database servers need ${sizeText(count * INSTANCE_BYTES_MIN)} of memory on ${machine}`
    return `${needed}, but only ${sizeText(availableBytes)} are available. Choose fewer processors, or delete other clusters.`
  }
  return undefined
}
