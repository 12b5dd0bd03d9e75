type Cell = string | number | null

/** Left-aligned columns, each as wide as its longest cell. The first row holds the headings; null is shown as `-`. */
export function formatTable(rows: readonly (readonly Cell[])[]): string {
  const texts = rows.map((row) => row.map((cell) => (cell === null ? '-' : `${cell}`)))
  const widths = (texts[0] ?? []).map((_, column) => Math.max(...texts.map((row) => (row[column] ?? '').length)))
  return texts
    .map((row) =>
      row
        .map((text, column) => text.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd(),
    )
    .join('\n')
}

/** Replaces control characters in names and values of users, which would change the output of a terminal. */
export const shownText = (text: string): string => text.replaceAll(/[\p{Cc}\p{Cf}]/gu, '?')
