/**
 * Ensures that only one copy of a region writes to its part of a backup store. A copied home, or one that was restored from an
 * older copy, would otherwise delete objects that snapshots of the other one need.
 *
 * Each start of a region claims the next generation with an object `GENERATION-TOKEN`. The highest one is the owner. A region may
 * only claim after a generation whose token it knows, so of two copies the one that claims second stops. No conditional writes are
 * needed: if two copies claim the same generation, the higher token counts.
 */
import type { ObjectStore } from '../stores/object-store.ts'
import { emptyStoreError, StoreError } from '../stores/store-error.ts'

const GENERATION_CHARS = 10

const ownersFolder = (region: string): string => `owners/${region}/`

export interface OwnerDependencies {
  /** Tokens of this region's earlier claims in this store. */
  readonly knownTokens: readonly string[]
  /** Whether one of them has succeeded. Before that, the store may be empty. */
  readonly hasClaimed: boolean
  /** A new random text of lower-case letters and digits. */
  readonly newToken: () => string
  /** Stores a token durably. */
  readonly remember: (token: string) => void
}

export class RepositoryOwner {
  readonly #store: ObjectStore
  readonly #folder: string
  /** Tokens of earlier claims of this region. */
  readonly #earlier: readonly string[]
  /** Earlier tokens are no longer needed. */
  readonly token: string
  /** `GENERATION-TOKEN`. The claim of a later owner sorts after it. */
  readonly claim: string

  private constructor(store: ObjectStore, folder: string, earlier: readonly string[], token: string, claim: string) {
    this.claim = claim
    this.#store = store
    this.#folder = folder
    this.#earlier = earlier
    this.token = token
  }

  /** @throws StoreError `Foreign`; `BadLocation` when the store has lost what it contained */
  static async claim(store: ObjectStore, region: string, dependencies: OwnerDependencies): Promise<RepositoryOwner> {
    const { knownTokens, hasClaimed, newToken, remember } = dependencies
    const folder = ownersFolder(region)
    const earlier = [...knownTokens]
    const claims = await listClaims(store, folder)
    const last = claims.at(-1)
    if (last === undefined && hasClaimed) throw emptyStoreError(store.location)
    if (last !== undefined && !knownTokens.includes(last.token)) throw foreign(store)
    const token = newToken()
    // Before the object exists, so that a crash in between does not make us unknown to ourselves.
    remember(token)
    const generation = `${(last?.generation ?? 0) + 1}`.padStart(GENERATION_CHARS, '0')
    const owner = new RepositoryOwner(store, folder, earlier, token, `${generation}-${token}`)
    await store.create(folder + owner.claim, new Uint8Array())
    await owner.check()
    await store.delete(claims.map(({ key }) => key))
    return owner
  }

  /** Verifies the claim. Call it before changing anything that another copy could rely on. @throws StoreError as `claim` */
  async check(): Promise<void> {
    const claims = await listClaims(this.#store, this.#folder)
    if (claims.length === 0) throw emptyStoreError(this.#store.location)
    const own = claims.findIndex(({ token }) => token === this.token)
    const later = claims.slice(own + 1)
    if (own < 0 || later.some(({ token }) => !this.#earlier.includes(token))) throw foreign(this.#store)
    // The request of an earlier start, which was killed, has taken effect only now.
    if (later.length > 0) await this.#store.delete(later.map(({ key }) => key))
  }
}

/** Identifies a store wherever it is. @returns the token of the region's last claim; undefined when there is none */
export const lastClaimToken = async (store: ObjectStore, region: string): Promise<string | undefined> =>
  (await listClaims(store, ownersFolder(region))).at(-1)?.token

const foreign = ({ location }: ObjectStore): StoreError =>
  new StoreError(
    'Foreign',
    `another copy of this region writes its backups to ${location}: set BOREALIS_BACKUP_STORE to another place for one of them`,
  )

interface OwnerClaim {
  readonly key: string
  readonly generation: number
  readonly token: string
}

/** The owner is the last one. */
async function listClaims(store: ObjectStore, folder: string): Promise<OwnerClaim[]> {
  const claims: OwnerClaim[] = []
  for await (const key of store.list(folder)) {
    const [, generation, token] = /^(\d{10})-([a-z0-9]+)$/.exec(key.slice(folder.length)) ?? []
    if (generation !== undefined && token !== undefined) claims.push({ key, generation: Number(generation), token })
  }
  return claims.sort((a, b) => a.generation - b.generation || (a.token < b.token ? -1 : 1))
}
