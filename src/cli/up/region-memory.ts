/**
 * The C library keeps the memory of large arrays that were freed, and puts new ones of other sizes between them. The region has many
 * while it stores backups, and grew to several times of what it uses. With a fixed threshold, they are returned to the kernel. Other
 * programs need arrays of this size all the time, so they do not inherit the setting.
 */
const INHERITED = 'glibc.malloc.hugetlb=1'
/** `scripts/setup.mjs` and `deploy/borealis.service` have the same text, for regions in the foreground. */
const OF_REGION = `${INHERITED}:glibc.malloc.mmap_threshold=1048576`

/** Returns the region's tunables, unless the user has set the variable. */
export const regionTunables = ({ GLIBC_TUNABLES: set }: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  set === INHERITED ? { GLIBC_TUNABLES: OF_REGION } : {}

/** Restores the tunables for other programs. Call it in the region before it starts any. */
export function inheritTunables(env: NodeJS.ProcessEnv): void {
  if (env.GLIBC_TUNABLES === OF_REGION) env.GLIBC_TUNABLES = INHERITED
}
