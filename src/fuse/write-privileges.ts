/**
 * Clears the set-user-ID and set-group-ID bits of a file when a user other than root writes to it. With direct I/O the kernel
 * leaves this to the server.
 *
 * Hot path: called for every write of an engine, so files without these bits are cached.
 */

import { andThen, type Eventual } from '../filesystem/interface/eventual.ts'
import type { Attributes, FileOperations, Ino } from '../filesystem/interface/file-operations.ts'
import { S_ISGID, S_ISUID, S_IXGRP } from './kernel-abi.ts'

/** The cache is cleared when it is full; an engine uses a few thousand files at a time. */
const CACHED_MAX = 65_536

/** Keeps set-group-ID if the group may not execute the file: it used to mean mandatory locking. */
const withoutPrivileges = (mode: number): number => mode & ~S_ISUID & ~((mode & S_IXGRP) !== 0 ? S_ISGID : 0) & 0o7777

export class WritePrivileges {
  readonly #files: FileOperations
  /** Files without the bits. */
  readonly #plain = new Set<Ino>()

  constructor(files: FileOperations) {
    this.#files = files
  }

  /** Removes the set-user-ID and set-group-ID bits. Call it before a write by a user other than root. */
  drop(file: Ino): Eventual<void> {
    if (this.#plain.has(file)) return
    const { mode } = this.#files.getattr(file)
    const changed = withoutPrivileges(mode)
    if (changed !== (mode & 0o7777)) return andThen(this.#files.setattr(file, { mode: changed }), () => {})
    if (this.#plain.size >= CACHED_MAX) this.#plain.clear()
    this.#plain.add(file)
  }

  /** Notes the new attributes of a file. Call it whenever one was created or changed. */
  update({ ino, mode }: Attributes): void {
    if ((mode & (S_ISUID | S_ISGID)) !== 0) this.#plain.delete(ino)
  }
}
