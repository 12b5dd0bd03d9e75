/** The two things that the editor needs: the Data API, and a secret with a user's password. */
import { type Action, defineAction, simpleAction } from '../actions/action.ts'
import { dataApiStep } from '../actions/cluster-actions.ts'
import type { Cluster } from '../api/clusters.ts'
import { callJson } from '../api/services.ts'

export interface Secret {
  readonly ARN: string
  readonly Name: string
}

export async function listSecrets(): Promise<Secret[]> {
  const secrets: Secret[] = []
  let NextToken: string | undefined
  do {
    const page = await callJson<{ SecretList: Secret[]; NextToken?: string }>('secretsmanager', 'ListSecrets', {
      NextToken,
    })
    secrets.push(...page.SecretList)
    NextToken = page.NextToken
  } while (NextToken !== undefined)
  return secrets
}

/** Returns the beginning of the names of secrets that the editor has stored for a cluster. */
export const secretPrefix = ({ name }: Cluster): string => `rds-db-credentials/${name}/`

export const enableDataApi = ({ name, arn }: Cluster): Action =>
  simpleAction({
    title: `Turn on the Data API for ${name}`,
    submit: 'Turn on',
    text: 'Users of the account can then run SQL over HTTP, if IAM allows it and they may read a secret with a password.',
    steps: () => [dataApiStep(arn, true)],
    track: () => undefined,
  })

/** @param onStored receives the name of the new secret */
export function storeSecret(cluster: Cluster, onStored: (name: string) => void): Action {
  const nameFor = (user: string): string => secretPrefix(cluster) + user.replace(/[^\w+=.@-]/g, '_')
  return defineAction({
    title: `Store a password for ${cluster.name}`,
    submit: 'Store',
    text: `The password of an existing database user is kept in Secrets Manager. borealis cluster password ${cluster.name} prints that of the master user.`,
    initial: { username: cluster.masterUser, password: '' },
    fields: () => [
      { name: 'username', label: 'Database user', rules: { required: true } },
      { name: 'password', label: 'Password', type: 'password', rules: { required: true } },
    ],
    steps: ({ username, password }) => [
      {
        service: 'secretsmanager',
        operation: 'CreateSecret',
        input: { Name: nameFor(username), SecretString: JSON.stringify({ username, password }) },
      },
    ],
    track: ({ username }) => void onStored(nameFor(username)),
  })
}
