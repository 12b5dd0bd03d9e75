/** Shows how instances use the kernel's page cache. */
import { PAGE_CACHE_MODES } from '../../fuse/page-cache.ts'
import type { InstanceStatus } from '../../region/status/region-status.ts'

export function pageCacheTexts(instances: readonly InstanceStatus[]): string[] {
  const modes = PAGE_CACHE_MODES.toReversed().flatMap((mode) => {
    const names = instances.filter(({ pageCache }) => pageCache === mode).map(({ name }) => name)
    return names.length === 0 ? [] : [`${mode} for ${names.join(', ')}`]
  })
  return modes.length === 0 ? [] : [`page cache: ${modes.join('; ')}`]
}
