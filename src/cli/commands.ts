/** The list of commands. Definitions and handlers are loaded at their first use, so that commands start quickly. */
import type { Home } from '../host/home/home.ts'
import { UsageError } from '../system/user-error.ts'
import type { definition as helpDefinition } from './definitions/help.ts'
import { print } from './output/print.ts'
import type {
  CommandDefinition,
  Definition,
  GroupDefinition,
  Handler,
  Input,
  Inputs,
  ParsedInput,
} from './usage/definition.ts'
import type { NamedDefinition, Section } from './usage/help-text.ts'
import { choiceText, closestNames, suggestionText } from './usage/suggestion.ts'

export interface Command {
  readonly name: string
  define(): Promise<Definition>
  /** @param subcommand of a group; otherwise ignored */
  loadHandler(subcommand: string): Promise<Handler<ParsedInput>>
}

/** The compiler checks that a handler fits the definition, by which its input is parsed. */
const command = <D extends CommandDefinition>(
  name: string,
  define: () => Promise<{ readonly definition: D }>,
  load: () => Promise<{ readonly run: Handler<Input<NoInfer<D>>> }>,
): Command => ({
  name,
  define: async () => (await define()).definition,
  loadHandler: async () => (await load()).run as Handler<unknown>,
})

const group = <G extends GroupDefinition>(
  name: string,
  define: () => Promise<{ readonly definition: G }>,
  load: () => Promise<{ readonly subcommands: NoInfer<{ readonly [N in keyof Inputs<G>]: Handler<Inputs<G>[N]> }> }>,
): Command => ({
  name,
  define: async () => (await define()).definition,
  loadHandler: async (subcommand) => (await load()).subcommands[subcommand] as Handler<unknown>,
})

// biome-ignore format: a line for each command
const SECTIONS: readonly { readonly title: string; readonly commands: readonly Command[] }[] = [
  { title: 'Region', commands: [
    command('doctor', () => import('./definitions/doctor.ts'), () => import('./up/doctor.ts')),
    command('up', () => import('./definitions/up.ts'), () => import('./up/up.ts')),
    command('down', () => import('./definitions/down.ts'), () => import('./up/down.ts')),
    command('status', () => import('./definitions/status.ts'), () => import('./status/status.ts')),
    command('support-bundle', () => import('./definitions/support-bundle.ts'), () => import('./support/support-bundle.ts')),
    command('console', () => import('./definitions/console.ts'), () => import('./accounts/console.ts')),
    group('host', () => import('./definitions/host.ts'), () => import('./hosts/host.ts')),
    command('failure-detection', () => import('./definitions/failure-detection.ts'), () => import('./hosts/failure-detection.ts')),
    group('maintenance', () => import('./definitions/maintenance.ts'), () => import('./hosts/maintenance.ts')),
    group('region', () => import('./definitions/region.ts'), () => import('./hosts/region.ts')),
    group('kubernetes', () => import('./definitions/kubernetes.ts'), () => import('./hosts/kubernetes.ts')),
    group('engine', () => import('./definitions/engine.ts'), () => import('./hosts/engine.ts')),
  ] },
  { title: 'Clusters and instances', commands: [
    group('cluster', () => import('./definitions/cluster.ts'), () => import('./clusters/cluster.ts')),
    group('instance', () => import('./definitions/instance.ts'), () => import('./clusters/instance.ts')),
    group('import', () => import('./definitions/import.ts'), () => import('./imports/import.ts')),
    group('proxy', () => import('./definitions/proxy.ts'), () => import('./clusters/proxy.ts')),
    group('port', () => import('./definitions/port.ts'), () => import('./clusters/port.ts')),
    group('network', () => import('./definitions/network.ts'), () => import('./clusters/network.ts')),
    command('exec', () => import('./definitions/exec.ts'), () => import('./exec/exec.ts')),
    command('top', () => import('./definitions/top.ts'), () => import('./status/top.ts')),
    command('failover', () => import('./definitions/failover.ts'), () => import('./clusters/failover.ts')),
    group('blue-green', () => import('./definitions/blue-green.ts'), () => import('./clusters/blue-green.ts')),
    group('global', () => import('./definitions/global.ts'), () => import('./clusters/global.ts')),
    group('dsql', () => import('./definitions/dsql.ts'), () => import('./clusters/dsql.ts')),
    command('recommendations', () => import('./definitions/recommendations.ts'), () => import('./clusters/recommendations.ts')),
    command('cost', () => import('./definitions/cost.ts'), () => import('./clusters/cost.ts')),
    command('patch', () => import('./definitions/patch.ts'), () => import('./clusters/patch.ts')),
    group('certificate', () => import('./definitions/certificate.ts'), () => import('./clusters/certificate.ts')),
  ] },
  { title: 'Backups and earlier states', commands: [
    group('snapshot', () => import('./definitions/snapshot.ts'), () => import('./backups/snapshot.ts')),
    group('backup', () => import('./definitions/backup.ts'), () => import('./backups/backup.ts')),
    command('restore', () => import('./definitions/restore.ts'), () => import('./backups/restore.ts')),
    command('backtrack', () => import('./definitions/backtrack.ts'), () => import('./backups/backtrack.ts')),
    command('diff', () => import('./definitions/diff.ts'), () => import('./backups/diff.ts')),
    command('export', () => import('./definitions/export.ts'), () => import('./backups/export.ts')),
  ] },
  { title: 'Accounts', commands: [
    command('credentials', () => import('./definitions/credentials.ts'), () => import('./client/credentials.ts')),
    group('account', () => import('./definitions/account.ts'), () => import('./accounts/account.ts')),
  ] },
  { title: 'Storage and faults', commands: [
    group('volume', () => import('./definitions/volume.ts'), () => import('./storage/volume.ts')),
    group('fault', () => import('./definitions/fault.ts'), () => import('./storage/fault.ts')),
  ] },
  { title: 'Help', commands: [
    command('help', () => import('./definitions/help.ts'), async () => ({ run: help })),
    command('version', () => import('./definitions/version.ts'), () => import('./version.ts')),
    command('completion', () => import('./definitions/completion.ts'), () => import('./completion.ts')),
  ] },
]

/** The name of a database client, such as `psql`, is a command, too. */
async function clientCommands(): Promise<Command[]> {
  const { CLIENT_PROGRAMS, defineClient } = await import('./definitions/database-client.ts')
  return CLIENT_PROGRAMS.map(({ engine, program }) =>
    command(
      program,
      async () => ({ definition: defineClient(engine, program) }),
      async () => ({ run: (await import('./clusters/database-client.ts')).clientHandler(engine.client, program) }),
    ),
  )
}

/** Loads the definitions of all commands. */
export async function loadSections(): Promise<Section[]> {
  const sections = SECTIONS.toSpliced(2, 0, { title: 'Database clients', commands: await clientCommands() })
  const named = async (each: Command): Promise<NamedDefinition> => [each.name, await each.define()]
  return Promise.all(
    sections.map(async ({ title, commands }) => ({ title, commands: await Promise.all(commands.map(named)) })),
  )
}

/** @returns similar commands, or subcommands of this name */
async function suggestCommands(typed: string): Promise<string[]> {
  const all = (await loadSections()).flatMap(({ commands }) => commands)
  const groups = all.filter(([, each]) => 'subcommands' in each && Object.hasOwn(each.subcommands, typed))
  if (groups.length > 0) return groups.map(([name]) => `${name} ${typed}`)
  return closestNames(
    typed.replace(/^-+/, ''),
    all.map(([name]) => name),
  )
}

/** @throws UsageError */
export async function findCommand(name: string): Promise<Command> {
  const isNamed = (each: Command): boolean => each.name === name
  const found = SECTIONS.flatMap(({ commands }) => commands).find(isNamed) ?? (await clientCommands()).find(isNamed)
  if (found === undefined) throw new UsageError(`unknown command ${name}${suggestionText(await suggestCommands(name))}`)
  return found
}

/** @param name of the group @param typed empty: none was given @throws UsageError */
export function findSubcommand(name: string, { subcommands }: GroupDefinition, typed: string): CommandDefinition {
  const found = Object.hasOwn(subcommands, typed) ? subcommands[typed] : undefined
  if (found !== undefined) return found
  const names = Object.keys(subcommands)
  if (typed === '') throw new UsageError(`${name}: a subcommand is missing, use ${choiceText(names)}`)
  const advice = suggestionText(closestNames(typed, names)) || `, use ${choiceText(names)}`
  throw new UsageError(`${name}: unknown subcommand ${typed}${advice}`)
}

/** `borealis help`: lists all commands, or explains one. */
async function help(_: Home, { positionals: [name, subcommand] }: Input<typeof helpDefinition>): Promise<void> {
  const { helpText, overviewText } = await import('./usage/help-text.ts')
  if (name === undefined) return print(overviewText(await loadSections()))
  const found = await (await findCommand(name)).define()
  const isWhole = subcommand === undefined || !('subcommands' in found)
  print(helpText(isWhole ? [name, found] : [`${name} ${subcommand}`, findSubcommand(name, found, subcommand)]))
}
