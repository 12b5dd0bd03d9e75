/** The content of a cluster's Secret `NAME-app`. It has the keys of CloudNativePG's, so that applications' manifests stay the same. Pure. */
import { engineNamed } from '../engine/engines.ts'
import { type ClusterRecord, isDsql } from '../records/clusters/cluster-records.ts'
import { type Release, serviceNames } from './release.ts'

/** The identifier of a DSQL cluster may begin with a digit, and the name of a Service may not. */
const baseName = (cluster: ClusterRecord): string => (isDsql(cluster) ? `dsql-${cluster.name}` : cluster.name)

export const writerService = (cluster: ClusterRecord): string => `${baseName(cluster)}-rw`
export const readerService = (cluster: ClusterRecord): string => `${baseName(cluster)}-ro`
export const appSecretName = (cluster: ClusterRecord): string => `${baseName(cluster)}-app`

/** @param authorities PEM */
export function appSecret(release: Release, cluster: ClusterRecord, authorities: string): Record<string, string> {
  const { client, databases, defaultPort: port } = engineNamed(cluster.engine)
  const [host, , , fqdn] = serviceNames(release, writerService(cluster))
  const { masterUser: user, masterPassword: password } = cluster
  const database = cluster.databaseName ?? databases.defaultName ?? ''
  const parts = { host, port: `${port}`, dbname: database, 'ca.crt': authorities }
  // Its clients sign tokens.
  if (isDsql(cluster)) return parts
  const login = { port, user, password, database }
  const uris = (prefix: string, name: string) => ({
    [`${prefix}uri`]: client.url({ ...login, host: name, authorityCertificate: authorities }),
    [`${prefix}jdbc-uri`]: client.jdbcUrl({ ...login, host: name }),
  })
  return {
    ...{ ...parts, username: user, user, password },
    ...uris('', `${host}.${release.namespace}`),
    ...uris('fqdn-', fqdn),
  }
}
