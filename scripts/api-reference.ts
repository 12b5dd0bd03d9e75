/** Writes the list of operations in docs/use/api.md: `node_modules/.bin/node scripts/api-reference.ts` updates it. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { OPERATION_SHAPES } from '../src/api/query/shapes.ts'
import { OPERATIONS } from '../src/api/rds/operation-table.ts'
import { UNSUPPORTED_RESOURCES } from '../src/api/rds/unsupported-resources.ts'

const PATH = join(import.meta.dirname, '..', 'docs', 'use', 'api.md')
const BEGIN = '<!-- operations: written by scripts/api-reference.ts -->'
const END = '<!-- end of operations -->'

const names = (kept: (name: string) => boolean): string =>
  [...OPERATION_SHAPES.keys()]
    .filter(kept)
    .sort()
    .map((name) => `\`${name}\``)
    .join(', ')

function operationsText(): string {
  const isAbsent = (name: string): boolean => Object.hasOwn(UNSUPPORTED_RESOURCES, name)
  return [
    `${OPERATIONS.size} of the ${OPERATION_SHAPES.size} operations are supported.`,
    `**Real**: ${names((name) => OPERATIONS.has(name) && !isAbsent(name))}.`,
    `**An empty list**, because Borealis has no such resources: ${names(isAbsent)}.`,
    `**Refused** with \`InvalidAction\`: ${names((name) => !OPERATIONS.has(name))}.`,
  ].join('\n\n')
}

/** @returns the page with a current list */
export function apiPage(page: string): string {
  const [head, rest] = page.split(BEGIN)
  const tail = rest?.split(END)[1]
  if (head === undefined || tail === undefined) throw new Error(`docs/use/api.md has no ${BEGIN} and ${END}`)
  return `${head}${BEGIN}\n\n${operationsText()}\n\n${END}${tail}`
}

if (import.meta.main) writeFileSync(PATH, apiPage(readFileSync(PATH, 'utf8')))
