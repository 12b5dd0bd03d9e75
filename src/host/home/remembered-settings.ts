/**
 * The variables whose absence would silently end a protection. The home remembers them from one start to the next, until they are
 * set to `none` (docs/operate/settings.md#remembered-variables).
 */
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { writeDurably } from '../../system/files/secret-file.ts'
import { record } from '../../system/text/json-fields.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import type { Home } from './home.ts'
import { type HomeIdentity, identifyHome } from './home-identity.ts'

interface Protection {
  /** The consequence of its absence. */
  readonly loss: string
  /** Lists the variables that complete a value. Without it, the value is not stored: it may contain secrets, or grants access. */
  readonly storedWith?: (value: string) => readonly string[]
}

const STORE = 'BOREALIS_BACKUP_STORE'
/** The entry in which a copy keeps its original's store, whatever it uses itself, until it takes that store over. */
const INHERITED_STORE = 'inherited store'
const OFF = 'none'

const PROTECTIONS: Readonly<Record<string, Protection>> = {
  [STORE]: {
    loss: 'nothing is backed up',
    storedWith: (value) => (value.startsWith('s3:') ? ['AWS_REGION', 'AWS_ENDPOINT_URL_S3'] : []),
  },
  BOREALIS_ACTIVITY_STREAMS: {
    loss: 'activity records stay in the home, for one day',
    storedWith: () => ['AWS_ENDPOINT_URL_KINESIS'],
  },
  BOREALIS_KMS_KEY: {
    loss: 'new data is encrypted under the built-in KMS',
    storedWith: () => ['AWS_ENDPOINT_URL_KMS'],
  },
  BOREALIS_NOTIFICATION_TARGETS: { loss: 'alarms and events reach no URL or mailbox' },
  BOREALIS_SMTP: { loss: 'alarms and events reach no mailbox' },
  BOREALIS_FUNCTIONS: { loss: 'alarms, events and SQL reach no function' },
}

interface Entry {
  /** The variable and those that complete it; null for one that was unset. */
  readonly variables?: Readonly<Record<string, string | null>>
  /** The home that had the value; missing if that is not known. */
  readonly home?: HomeIdentity
}

type Entries = Readonly<Record<string, Entry>>

const fileOf = ({ region }: Home): string => join(region, 'settings.json')

/** Returns the location of an entry's store in a form that can be compared. */
function storeOf(entry: Entry | undefined): string {
  const location = entry?.variables?.[STORE] ?? ''
  return join(existsSync(location) ? realpathSync(location) : location, '/')
}

/** @returns undefined in a new home, and in one of an earlier version @throws UserError */
function readEntries(home: Home): Entries | undefined {
  if (!existsSync(fileOf(home))) return undefined
  try {
    return record(JSON.parse(readFileSync(fileOf(home), 'utf8')), 'settings') as Entries
  } catch (cause) {
    const advice = `delete it, and start with ${STORE} and your other variables`
    throw new UserError(`${fileOf(home)} cannot be read (${messageOf(cause)}): ${advice}`, { cause })
  }
}

/** Removes the variables that are `none` from the environment. @returns their names */
export function unsetDisabled(env: NodeJS.ProcessEnv): string[] {
  const names = Object.keys(PROTECTIONS).filter((name) => env[name] === OFF)
  for (const name of names) delete env[name]
  return names
}

export class RememberedSettings {
  readonly #home: Home
  readonly #before: Entries | undefined
  readonly #entries: Record<string, Entry>
  /** The home whose store this start takes over. */
  readonly #displaced: HomeIdentity | undefined

  /** Completes the environment, and removes the variables that are `none`. Call it before any is read. @throws UserError */
  static recall(home: Home, env: NodeJS.ProcessEnv = process.env): RememberedSettings {
    return new RememberedSettings(home, env)
  }

  private constructor(home: Home, env: NodeJS.ProcessEnv) {
    this.#home = home
    this.#before = readEntries(home)
    this.#entries = { ...this.#before }
    for (const name of unsetDisabled(env)) delete this.#entries[name]
    const own = identifyHome(home.region)
    for (const [name, { storedWith }] of Object.entries(PROTECTIONS)) {
      const [value, entry] = [env[name], this.#entries[name]]
      if (value) {
        const variables = storedWith && [name, ...storedWith(value)].map((each) => [each, env[each] ?? null])
        this.#entries[name] = variables ? { home: own, variables: Object.fromEntries(variables) } : {}
      } else if (isDeepStrictEqual(entry?.home, own))
        for (const [each, stored] of Object.entries(entry?.variables ?? {}))
          if (stored === null) delete env[each]
          else env[each] = stored
    }
    const inherited = [this.#before?.[INHERITED_STORE], this.#before?.[STORE]].flatMap((entry) =>
      entry?.home === undefined || isDeepStrictEqual(entry.home, own) ? [] : entry,
    )
    const taken = env[STORE] ? inherited.find((entry) => storeOf(entry) === storeOf(this.#entries[STORE])) : undefined
    const kept = inherited.findLast((entry) => !isDeepStrictEqual(entry, taken))
    this.#displaced = taken?.home
    if (kept === undefined) delete this.#entries[INHERITED_STORE]
    else this.#entries[INHERITED_STORE] = kept
  }

  /** Whether an earlier version has run in the home last. */
  get isUpgrade(): boolean {
    return this.#before === undefined && existsSync(this.#home.control)
  }

  /** Adds the store of an earlier version. It is only warned about, as the home may be a copy. */
  addFormerStore(location: string): void {
    this.#entries[STORE] ??= { variables: { [STORE]: location } }
  }

  /** The directory of the original, if this home is a copy on the same machine, and is given the same backup store. */
  get displacedOriginal(): string | undefined {
    const original = this.#displaced
    if (original === undefined) return undefined
    const exists = existsSync(original.path) && isDeepStrictEqual(identifyHome(original.path), original)
    return exists ? join(original.path, '..') : undefined
  }

  /** Call it when the values have been validated. It writes only changes, so that a region on a full disk still starts. */
  save(): void {
    if (!isDeepStrictEqual(this.#entries, this.#before))
      writeDurably(fileOf(this.#home), JSON.stringify(this.#entries), 0o600)
  }
}

/** Returns a warning for each remembered variable that the running host lacks. */
export function missingSettings(home: Home, env: NodeJS.ProcessEnv = process.env): string[] {
  const entries = readEntries(home) ?? {}
  return Object.entries(PROTECTIONS).flatMap(([name, { loss }]) => {
    if (env[name] || entries[name] === undefined) return []
    const value = entries[name].variables?.[name]
    const cause = value ? `was ${value} before this home was copied, moved or upgraded` : 'was set at an earlier start'
    return [`warning: ${loss}: ${name} ${cause}. Restart with it, or with ${name}=${OFF} to turn it off`]
  })
}
