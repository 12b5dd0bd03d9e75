/** `borealis certificate`: replaces the certificate authority that signs the certificates of instances. */
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { KEY_TYPES } from '../../system/crypto/certificates.ts'
import { UsageError } from '../../system/user-error.ts'
import { withApi } from '../client/rds-api.ts'
import type { definition } from '../definitions/certificate.ts'
import { COMMAND } from '../output/command-name.ts'
import { print } from '../output/print.ts'
import { formatTable } from '../output/table.ts'
import type { Inputs } from '../usage/definition.ts'

type Input = Inputs<typeof definition>

async function list(home: Home): Promise<void> {
  await withApi(home, async (rds) => {
    const { Certificates: all = [] } = await rds.describeCertificates({})
    const { DBInstances: instances = [] } = await rds.describeDBInstances({})
    const rows = all.map(({ CertificateIdentifier: id = '', ValidTill: until }) => [
      id,
      until?.toISOString().slice(0, 10) ?? '',
      instances
        .filter((each) => each.CACertificateIdentifier === id)
        .map(({ DBInstanceIdentifier: name }) => name)
        .join(', '),
    ])
    print(formatTable([['CA', 'VALID UNTIL', 'INSTANCES'], ...rows]))
  })
}

async function create(home: Home, { values }: Input['create']): Promise<void> {
  const { 'key-type': given } = values
  const keyType = KEY_TYPES.find((each) => each === given?.toLowerCase())
  if (given !== undefined && keyType === undefined)
    throw new UsageError(`--key-type ${given}: the type must be one of ${KEY_TYPES.join(', ')}`)
  const id = await ask(home, 'addAuthority', { keyType })
  print(`${id} is in ${home.authorityCertificate}, next to the previous one, and signs nothing yet`)
  print(`give the file to all clients, and then run ${COMMAND} certificate use ${id}`)
}

async function use(home: Home, { positionals: [id] }: Input['use']): Promise<void> {
  const count = await ask(home, 'useAuthority', { id })
  print(`${count} instances have certificates of ${id}; their sessions continue`)
}

async function remove(home: Home, { positionals: [id] }: Input['delete']): Promise<void> {
  await ask(home, 'removeAuthority', { id })
  print(`${id} is deleted: clients that only trust it can no longer connect`)
}

export const subcommands = { list, create, use, delete: remove }
