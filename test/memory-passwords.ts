import type { Cluster } from '../src/records/clusters/descriptions.ts'
import type { PasswordChange, PasswordOwners } from '../src/services/secrets/managed-passwords.ts'

/** The passwords of the clusters of a `MemoryControlPlane`. Tests can delay their changes. */
export class MemoryPasswords implements PasswordOwners {
  readonly #clusters: () => readonly Cluster[]
  /** By resource id. */
  readonly recorded = new Map<string, string>()
  /** What the engines would accept. */
  readonly valid = new Map<string, readonly string[]>()
  isWaiting = false

  constructor(clusters: () => readonly Cluster[]) {
    this.#clusters = clusters
  }

  login(cluster: string): { readonly user: string; readonly password: string } | undefined {
    const found = this.#clusters().find(({ resourceId }) => resourceId === cluster)
    return found && { user: found.masterUser, password: this.recorded.get(cluster) ?? '' }
  }

  keepsPrevious(): boolean {
    return true
  }

  change(cluster: string, { password, previous }: PasswordChange): 'sent' | 'done' {
    if (this.isWaiting) return 'sent'
    this.valid.set(cluster, previous === null ? [password] : [password, previous])
    return 'done'
  }

  record(cluster: string, password: string): void {
    this.recorded.set(cluster, password)
  }
}
