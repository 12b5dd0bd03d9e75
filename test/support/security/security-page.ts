/** Compares the tables of `docs/reference/sockets-and-files.md` with a running region, as seen by another user of the machine. */
import { lstatSync, readdirSync, readFileSync, type Stats } from 'node:fs'
import { join, relative } from 'node:path'
import { childrenOf } from '../../../src/system/process/processes.ts'
import type { RegionHome } from '../region/region-home.ts'
import { type Ability, abilitiesOf, type Target } from './foreign-user.ts'
import { type ListeningSocket, listeningSockets } from './listening-sockets.ts'

const PAGE = join(import.meta.dirname, '../../../docs/reference/sockets-and-files.md')

/** The rows of the table below a heading, split into cells. */
function tableOf(heading: string): readonly (readonly string[])[] {
  const [, section = ''] = readFileSync(PAGE, 'utf8').split(`\n## ${heading}\n`)
  const [table = ''] = section.split('\n\n').filter((part) => part.trimStart().startsWith('|'))
  const rows = table.trim().split('\n').slice(2)
  return rows.map((row) =>
    row
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim().replaceAll('`', '')),
  )
}

/** `*` matches a part of a name, `**` any number of names. */
function matches(name: string, pattern: string): boolean {
  const parts = pattern.split('**').map((part) => part.split('*').map(RegExp.escape).join('[^/]*'))
  return new RegExp(`^${parts.join('.*')}$`).test(name)
}

/** Tests for the access of other users, by the words that the page uses. */
const ALLOWED: Readonly<Record<string, readonly Ability[]>> = {
  nothing: [],
  'pass through': ['pass'],
  list: ['list', 'pass'],
  read: ['list', 'pass', 'read'],
}

const kindOf = (stats: Stats): Target['kind'] => (stats.isDirectory() ? 'folder' : stats.isSocket() ? 'socket' : 'file')

/** All files in the home, and the home itself as `.`; without mounted file systems and the targets of links. */
function* filesOf(root: string): Generator<{ readonly path: string; readonly stats: Stats }> {
  const { dev } = lstatSync(root)
  const folders = [root]
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    const stats = lstatSync(folder, { throwIfNoEntry: false })
    if (stats === undefined) continue
    yield { path: relative(root, folder) || '.', stats }
    if (!stats.isDirectory() || stats.dev !== dev) continue
    try {
      for (const name of readdirSync(folder)) folders.push(join(folder, name))
    } catch (error) {
      // The region is running and removes files that it no longer needs.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
}

function fileProblems(home: RegionHome, user: number): string[] {
  const { uid: owner } = lstatSync(join(home.root, 'region'))
  const rows = tableOf('Files and directories')
  const problems: string[] = []
  const found = [...filesOf(home.root)].filter(({ stats }) => !stats.isSymbolicLink())
  const abilities = abilitiesOf(
    user,
    found.map(({ path, stats }) => ({ path: join(home.root, path), kind: kindOf(stats) })),
  )
  for (const [i, { path, stats }] of found.entries()) {
    const row = rows.find(([pattern = '']) => matches(path, pattern))
    if (row === undefined) {
      problems.push(`${path} is in no row`)
      continue
    }
    const [pattern, of, mode, others = ''] = row
    const modes = mode === '' ? [] : mode?.split(' or ').map((text) => Number.parseInt(text, 8))
    if (modes?.length !== 0 && !modes?.includes(stats.mode & 0o7777))
      problems.push(`${path} has mode ${(stats.mode & 0o7777).toString(8)}, not ${mode} (${pattern})`)
    if (of === 'region' && stats.uid !== owner) problems.push(`${path} belongs to user ${stats.uid} (${pattern})`)
    const excess = abilities[i]?.filter((ability) => ALLOWED[others]?.includes(ability) !== true) ?? []
    if (excess.length > 0)
      problems.push(`others can ${excess.join(', ')} ${path}; the page says ${others} (${pattern})`)
  }
  return problems
}

/** Sockets of all processes of a region, each with its row of the page. */
async function socketsOf(home: RegionHome): Promise<(ListeningSocket & { row: readonly string[] | undefined })[]> {
  const { api, pid } = await home.status()
  const pids = new Set([...home.processes(), pid])
  // Engines and proxies do not have the home in their arguments. The loop also visits what it adds.
  for (const parent of pids) for (const child of childrenOf(parent)) pids.add(child)
  const rows = tableOf('Sockets')
  return listeningSockets([...pids]).map(({ kind, address }) => {
    const name = kind === 'unix' ? relative(home.root, address) : address
    const row = rows.find(
      ([of = '', pattern = '']) =>
        of.toLowerCase() === kind && (pattern === 'BOREALIS_API' ? name === api : matches(name, pattern)),
    )
    return { kind, address, row }
  })
}

/** @returns kind and address of the rows for which the region has no socket */
export async function unusedSocketRows(home: RegionHome): Promise<string[]> {
  const nameOf = (row: readonly string[] = []): string => row.slice(0, 2).join(' ')
  const used = (await socketsOf(home)).map(({ row }) => nameOf(row))
  return tableOf('Sockets')
    .map(nameOf)
    .filter((name) => !used.includes(name))
}

/** @param user another user than that of the region; undefined: only the addresses are compared */
export async function socketProblems(home: RegionHome, user: number | undefined): Promise<string[]> {
  const sockets = await socketsOf(home)
  if (!sockets.some(({ kind }) => kind === 'unix')) return ['the region has no sockets']
  const unlisted = sockets.filter(({ row }) => row === undefined)
  const closed = sockets.filter(({ kind, row }) => kind !== 'udp' && row !== undefined && row[3] !== 'everyone')
  const targets = closed.map(
    ({ kind, address }): Target => ({ path: address, kind: kind === 'unix' ? 'socket' : 'tcp' }),
  )
  const abilities = user === undefined ? [] : abilitiesOf(user, targets)
  const open = closed.filter((_, i) => abilities[i]?.includes('connect'))
  return [
    ...unlisted.map(({ kind, address }) => `${kind} ${address} is in no row`),
    ...open.map(({ kind, address }) => `others can connect to ${kind} ${address}`),
  ]
}

/** @param user another user than that of the region @returns the differences from the page */
export const securityProblems = async (home: RegionHome, user: number): Promise<string[]> => [
  ...(await socketProblems(home, user)),
  ...fileProblems(home, user),
]
