/** Shows how instances use the kernel's page cache. */
import type { InstanceStatus } from '../../region/status/region-status.ts'

export function pageCacheTexts(instances: readonly InstanceStatus[]): string[] {
  const byMode = Map.groupBy(instances, ({ pageCache }) => pageCache)
  const modes = [...byMode].flatMap(([mode, same]) =>
    mode == null ? [] : [`${mode} for ${same.map(({ name }) => name).join(', ')}`],
  )
  return modes.length === 0 ? [] : [`page cache: ${modes.join('; ')}`]
}
