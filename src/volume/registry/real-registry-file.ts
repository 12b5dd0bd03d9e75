/**
 * The registry of a region, by the path of its file: the cells in the file, or those in etcd if the file points there. It
 * follows moves in both directions. The code for etcd is loaded only when it is needed.
 */
import { resolve } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { VolumeError } from '../../protocol/errors.ts'
import type { EtcdClient } from '../../system/etcd/etcd-client.ts'
import { etcdAccessBeside } from './real-etcd-location.ts'
import { type Cell, type CellChanges, type Registry, RegistryMoved } from './registry.ts'
import {
  openDatabase,
  POINTER_VERSION,
  SqliteRegistry,
  schemaVersionOf,
  socketsBeside,
  translated,
} from './sqlite-registry.ts'

/** A call meets one move, or one more if the cells move back at once. */
const MOVES_MAX = 2

interface InEtcd {
  readonly client: EtcdClient
  readonly registry: Registry
}

export const loadEtcdModules = () =>
  Promise.all([
    import('../../system/etcd/etcd-access-file.ts'),
    import('../../system/etcd/etcd-client.ts'),
    import('./real-etcd-registry.ts'),
  ])

async function connect(path: string): Promise<InEtcd> {
  const [{ etcdAccessFrom }, { EtcdClient }, { EtcdRegistry }] = await loadEtcdModules()
  const client = new EtcdClient(etcdAccessFrom(etcdAccessBeside(path)))
  return { client, registry: new EtcdRegistry(client) }
}

export class RegistryFile implements Registry {
  readonly #path: string
  /** Undefined while the file is a pointer. */
  #file: SqliteRegistry | undefined
  #pointer: DatabaseSync | undefined
  #etcd: Promise<InEtcd> | undefined
  #finishing: Promise<void> | undefined
  #isClosed = false

  private constructor(path: string) {
    this.#path = path
    try {
      this.#file = SqliteRegistry.open(path)
    } catch (error) {
      if (!(error instanceof RegistryMoved)) throw error
    }
  }

  /** Opens the file, or creates it. @throws VolumeError those of `SqliteRegistry.open` */
  static open(path: string): RegistryFile {
    return new RegistryFile(resolve(path))
  }

  get sockets(): string | undefined {
    return socketsBeside(this.#path)
  }

  get spansHosts(): boolean {
    return this.#file === undefined
  }

  get(key: string): Promise<Cell | undefined> {
    return this.#call((registry) => registry.get(key))
  }

  cas(key: string, expected: number, value: string | null): Promise<boolean> {
    return this.#call((registry) => registry.cas(key, expected, value))
  }

  list(prefix: string): Promise<string[]> {
    return this.#call((registry) => registry.list(prefix))
  }

  changes(prefix: string, after: number): Promise<CellChanges> {
    return this.#call((registry) => registry.changes(prefix, after))
  }

  close(): void {
    this.#isClosed = true
    this.#file?.close()
    if (this.#pointer?.isOpen) this.#pointer.close()
    void this.#etcd?.then(({ client }) => client.close())
  }

  async #call<T>(body: (registry: Registry) => Promise<T>): Promise<T> {
    for (let moves = 0; ; moves++) {
      if (this.#isClosed) throw new VolumeError('Closed', 'the registry is closed')
      try {
        return await body(this.#cellsInFile() ?? (await this.#connect()).registry)
      } catch (error) {
        if (!(error instanceof RegistryMoved) || moves === MOVES_MAX) throw error
      }
      this.#file?.close()
      this.#file = undefined
      await this.#finishMove()
    }
  }

  /** A pointer is checked for each call: after a move back to the file, etcd may be gone. */
  #cellsInFile(): SqliteRegistry | undefined {
    if (this.#file !== undefined || this.#isPointer()) return this.#file
    this.#file = SqliteRegistry.open(this.#path)
    return this.#file
  }

  #isPointer(): boolean {
    return translated(this.#path, () => {
      this.#pointer ??= openDatabase(this.#path)
      return schemaVersionOf(this.#pointer) === POINTER_VERSION
    })
  }

  #connect(): Promise<InEtcd> {
    this.#etcd ??= connect(this.#path)
    return this.#etcd
  }

  #finishMove(): Promise<void> {
    this.#finishing ??= Promise.all([import('./real-registry-move.ts'), this.#connect()])
      .then(([{ finishMove }, { client }]) => finishMove(this.#path, client))
      .finally(() => {
        this.#finishing = undefined
      })
    return this.#finishing
  }
}
