/** `borealis account`: adds AWS accounts to the region, each of which sees only its own resources. */
import { existsSync } from 'node:fs'
import type { Home } from '../host/home/home.ts'
import { accountId } from '../records/accounts/account.ts'
import { memberAccounts } from '../records/accounts/member-accounts.ts'
import { ControlStore } from '../records/clusters/control-store.ts'
import { ask } from '../region/control-socket.ts'
import { UserError } from '../system/user-error.ts'
import { COMMAND } from './command-name.ts'
import type { definition } from './definitions/account.ts'
import { print } from './print.ts'
import { formatTable } from './table.ts'
import type { Inputs } from './usage/definition.ts'

type Input = Inputs<typeof definition>

async function create(home: Home, { positionals: [name] }: Input['create']): Promise<void> {
  const { id } = await ask(home, 'createAccount', { name })
  print(`account ${name} has the id ${id}`)
  print(`${COMMAND} credentials --account ${id} prints the access key of its root user`)
}

/** Also while the region does not run. */
async function list(home: Home): Promise<void> {
  if (!existsSync(home.control))
    throw new UserError(`there is no region in ${home.root} yet: create one with ${COMMAND} up`)
  const store = ControlStore.open(home.control)
  try {
    const members = memberAccounts(store.database)
    const count = (member?: string): number => store.clusters().filter(({ account }) => account === member).length
    const rows = members.map(({ id, name, createdMs }) => [
      id,
      name,
      new Date(createdMs).toISOString().slice(0, 10),
      count(id),
    ])
    print(
      formatTable([
        ['ACCOUNT', 'NAME', 'CREATED', 'CLUSTERS'],
        [accountId(store.database), null, null, count()],
        ...rows,
      ]),
    )
  } finally {
    store.close()
  }
}

async function remove(home: Home, { positionals: [account] }: Input['delete']): Promise<void> {
  const { id, name } = await ask(home, 'deleteAccount', { account })
  print(`account ${name} (${id}) is deleted, and its access keys are invalid`)
}

export const subcommands = { create, list, delete: remove }
