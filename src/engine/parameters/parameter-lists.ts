/**
 * Lists of the parameters of engine versions, for requests that come before the engine is installed. `scripts/parameter-lists.ts`
 * writes them from what the engines report, without descriptions. The first line of a file has the names of the fields, and each
 * further line the values of one parameter.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'

/** @param name `postgres-17` */
export const parameterListFile = (name: string): string => join(import.meta.dirname, 'parameter-lists', `${name}.jsonl`)

export function parameterListText(parameters: readonly { readonly description: string }[]): string {
  const rows = parameters.map(({ description: _, ...fields }) => fields)
  return [Object.keys(rows[0] ?? {}), ...rows.map(Object.values)].map((row) => `${JSON.stringify(row)}\n`).join('')
}

/** @returns undefined when there is no list for the version */
export async function readParameterList<T extends { readonly description: string }>(
  name: string,
): Promise<readonly T[] | undefined> {
  const text = await readFile(parameterListFile(name), 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error
  })
  if (text === undefined) return undefined
  const [fields = [], ...rows] = text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as readonly unknown[])
  return rows.map((row) => ({ description: '', ...Object.fromEntries(fields.map((field, i) => [field, row[i]])) }) as T)
}
