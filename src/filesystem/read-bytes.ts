/** Reads a part of a file into a new array. */
import { andThen, type Eventual } from './interface/eventual.ts'
import type { FileOperations, Ino } from './interface/file-operations.ts'

/** @returns `length` bytes, or fewer at the end of the file */
export function readBytes(files: FileOperations, file: Ino, offset: number, length: number): Eventual<Uint8Array> {
  const into = new Uint8Array(length)
  return andThen(files.read(file, offset, into), (count) => into.subarray(0, count))
}
