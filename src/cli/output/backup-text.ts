/** Times in the names and listings of backups. */

export const timeText = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+/, '')

/** `demo-2026-12-20-12-00-05` */
export const nameWithTime = (name: string): string =>
  `${name}-${timeText(Date.now()).slice(0, -1).replace(/[T:]/g, '-')}`
