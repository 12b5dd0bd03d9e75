/** `npm run docs`: writes `docs/reference/events.md` from the catalog of events. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { EVENTS } from '../src/records/events/event-catalog.ts'

const INTRODUCTION = `# Events

<!-- Written by scripts/event-reference.ts. Do not edit. -->

List events with \`aws rds describe-events\`, optionally filtered by \`--source-type\` and \`--event-categories\`. Ids that start with \`RDS\` are Aurora's; the others exist only in Borealis. Words in braces are replaced by details.`

export function eventPage(): string {
  const events = Object.values(EVENTS).toSorted((a, b) => a.id.localeCompare(b.id, 'en'))
  const bySource = Map.groupBy(events, ({ source }) => source)
  const sections = [...bySource.keys()].sort().map((source) => {
    const rows = (bySource.get(source) ?? []).map(
      ({ id, categories, text }) => `| \`${id}\` | ${categories.join(', ')} | ${text} |`,
    )
    return [`## ${source}`, '', '| id | categories | message |', '|---|---|---|', ...rows].join('\n')
  })
  return `${[INTRODUCTION, ...sections].join('\n\n')}\n`
}

if (import.meta.main) writeFileSync(join(import.meta.dirname, '../docs/reference/events.md'), eventPage())
