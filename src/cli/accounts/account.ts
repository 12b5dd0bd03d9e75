/** `borealis account`: adds AWS accounts to the region, each of which sees only its own resources. */
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { UserError } from '../../system/user-error.ts'
import { readRecords } from '../client/control-database.ts'
import type { definition } from '../definitions/account.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { formatTable } from '../output/table.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

async function create(home: Home, { positionals: [name] }: Input['create']): Promise<void> {
  const { id } = await ask(home, 'createAccount', { name })
  print(`account ${name} has the id ${id}`)
  print(`${COMMAND} credentials --account ${id} prints the access key of its root user`)
}

async function list(home: Home): Promise<void> {
  const accounts = await readRecords(home, 'accounts')
  if (accounts === undefined)
    throw new UserError(`there is no region in ${home.root} yet: create one with ${COMMAND} up`)
  const day = (ms: number | null): string | null => (ms === null ? null : new Date(ms).toISOString().slice(0, 10))
  const rows = accounts.map(({ id, name, createdMs, clusters }) => [id, name, day(createdMs), clusters])
  print(formatTable([['ACCOUNT', 'NAME', 'CREATED', 'CLUSTERS'], ...rows]))
}

async function remove(home: Home, { positionals: [account] }: Input['delete']): Promise<void> {
  const { id, name } = await ask(home, 'deleteAccount', { account })
  print(`account ${name} (${id}) is deleted, and its access keys are invalid`)
}

export const subcommands = { create, list, delete: remove }
