/** The base: a PostgreSQL on a durable volume that only applies the journal. Processors start as branches of it. */
import type { Position } from '../interface/journal.ts'
import type { BaseOptions } from '../interface/server-options.ts'
import { endEarlierBackends, prepareBase, recoverPosition } from './commit-schema.ts'
import { Follower } from './follower.ts'
import { ServerLife } from './server-life.ts'

/** No client waits for the base, and each of its commits costs a write to the volume. */
const LINGER_MS = 200

export class Base {
  readonly #life: ServerLife
  readonly #follower: Follower

  private constructor(life: ServerLife, follower: Follower) {
    this.#life = life
    this.#follower = follower
  }

  /** Installs what a new database lacks, and begins to follow. It does not wait for the adjudicator. */
  static start(options: BaseOptions): Promise<Base> {
    const { journalId, catalog, name = 'base' } = options
    const life = new ServerLife(options)
    return life.start(async () => {
      const connection = await life.connect({ session_replication_role: 'replica', synchronous_commit: 'on' })
      await endEarlierBackends(connection)
      await prepareBase(connection, journalId, catalog)
      const position = await recoverPosition(connection, journalId)
      connection.close()
      const writer = await life.connectWriter('base')
      const apply = writer.apply.bind(writer)
      return new Base(life, new Follower({ server: options, life, position, base: name, lingerMs: LINGER_MS, apply }))
    })
  }

  /** All entries up to this position are durable in the base. */
  get position(): Position {
    return this.#follower.position
  }

  /** Resolves after `close`, or with the error that has stopped the base. */
  get ended(): Promise<Error | undefined> {
    return this.#life.ended
  }

  /** Waits until the base has every commit that was acknowledged before the call. @throws DsqlError `Unavailable` */
  catchUp(): Promise<Position> {
    return this.#follower.catchUp()
  }

  close(): void {
    this.#life.end()
  }
}
