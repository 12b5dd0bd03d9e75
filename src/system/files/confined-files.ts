/**
 * File operations below a folder that a process with fewer rights controls, such as an engine. That process can replace any entry
 * by a symbolic link at any moment. So each folder on the way is opened without following links, and the next name is looked up
 * relative to its descriptor. Node has no `openat`; a path through `/proc/self/fd` has the same effect.
 *
 * All calls are asynchronous, because the folder may be on a mount whose server waits for this process.
 */
import { constants, type Dirent, type Stats } from 'node:fs'
import {
  type FileHandle,
  lstat,
  mkdir,
  open,
  readdir,
  readlink,
  rename,
  rmdir,
  stat,
  symlink,
  unlink,
} from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants
/** Opens a file only to refer to it. The value is the same on x86-64 and arm64. */
export const O_PATH = 0o1000_0000

/** Whole files that are read are control files, lists and the output of programs. */
const READ_BYTES_MAX = 64 << 20

export interface ConfinedPath {
  /** Only the folders above it are trusted: it must not be a link itself. */
  readonly folder: string
  /** The names that lead from the folder to the entry; empty: the folder itself. */
  readonly names: readonly string[]
}

/** @param paths relative to the folder */
export function below(folder: string | ConfinedPath, ...paths: readonly string[]): ConfinedPath {
  const start = typeof folder === 'string' ? { folder, names: [] } : folder
  return { folder: start.folder, names: [...start.names, ...paths.flatMap((path) => path.split('/'))] }
}

/** Confines a file to the folder that contains it. The folders above that one must be trusted. */
export const inItsFolder = (path: string): ConfinedPath => below(dirname(path), basename(path))

/** Trusts no folder of an absolute path. */
export const fromRoot = (path: string): ConfinedPath => ({ folder: '/', names: path.split('/').filter(Boolean) })

export const pathText = ({ folder, names }: ConfinedPath): string => join(folder, ...names)

export const descriptorPath = (fd: number): string => `/proc/self/fd/${fd}`

export const errorCode = (error: unknown): string | undefined => (error as NodeJS.ErrnoException | undefined)?.code

const refusal = (code: string, message: string): Error => Object.assign(new Error(message), { code })

const openFolder = (path: string | Buffer): Promise<FileHandle> => open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW)

const ignore =
  (code: string) =>
  (error: unknown): undefined => {
    if (errorCode(error) !== code) throw error
  }

function checkNames({ folder, names }: ConfinedPath): void {
  if (names.some((name) => name === '' || name === '.' || name === '..'))
    throw refusal('EINVAL', `${JSON.stringify(names.join('/'))} is not a path below ${folder}`)
}

/** @param createMode the mode of missing folders; undefined: they are not created */
async function descend<T>(
  path: string,
  shown: string,
  [name, ...rest]: readonly string[],
  use: (folder: string) => Promise<T>,
  createMode: number | undefined,
): Promise<T> {
  if (createMode !== undefined) await mkdir(path, createMode).catch(ignore('EEXIST'))
  const folder = await openFolder(path).catch((error: unknown) => {
    throw errorCode(error) === 'ENOTDIR'
      ? refusal('ENOTDIR', `${shown} must be a directory, not a link or a file`)
      : error
  })
  const opened = descriptorPath(folder.fd)
  try {
    return await (name === undefined
      ? use(opened)
      : descend(`${opened}/${name}`, join(shown, name), rest, use, createMode))
  } catch (error) {
    if (error instanceof Error) error.message = error.message.replace(new RegExp(`${opened}\\b`, 'g'), () => shown)
    throw error
  } finally {
    await folder.close()
  }
}

/**
 * Calls `use` with a path that leads to the folder until it resolves, whatever is renamed meanwhile.
 * @param createMode the mode with which missing folders are created
 */
export async function withFolder<T>(
  path: ConfinedPath,
  use: (folder: string) => Promise<T>,
  createMode?: number,
): Promise<T> {
  checkNames(path)
  // With a slash at its end, the kernel would follow a link.
  const top = join(dirname(path.folder), basename(path.folder))
  return descend(top, top, path.names, use, createMode)
}

/** Calls `use` with a path of the entry in which only the last name can be a link. `use` must not follow it. */
export async function withEntry<T>(path: ConfinedPath, use: (entry: string) => Promise<T>): Promise<T> {
  checkNames(path)
  const name = path.names.at(-1)
  if (name === undefined) return use(join(dirname(path.folder), basename(path.folder)))
  return withFolder({ ...path, names: path.names.slice(0, -1) }, (folder) => use(`${folder}/${name}`))
}

/**
 * Opens a regular file; the caller closes it. A named pipe is refused without waiting, and so is a hard link to a file of another
 * user, which kernels without `fs.protected_hardlinks` let any user create.
 * @param flags without O_TRUNC, which would act before the checks
 */
export const openFile = (path: ConfinedPath, flags = O_RDONLY, mode = 0o600): Promise<FileHandle> =>
  withEntry(path, async (entry) => {
    const file = await open(entry, flags | O_NOFOLLOW | O_NONBLOCK, mode)
    try {
      const found = await file.stat()
      if (!found.isFile()) throw refusal('EINVAL', `${entry} must be a regular file`)
      if (found.nlink > 1 && found.uid !== (await stat(dirname(entry))).uid)
        throw refusal('EPERM', `${entry} is a hard link to a file of another user`)
      return file
    } catch (error) {
      await file.close()
      throw error
    }
  })

/** Calls `use` with the file that `openFile` opens, and closes it afterwards. */
export async function withFile<T>(
  path: ConfinedPath,
  flags: number,
  use: (file: FileHandle) => Promise<T>,
): Promise<T> {
  await using file = await openFile(path, flags)
  return await use(file)
}

/** Reads up to `length` bytes with one call. */
export async function readPart(file: FileHandle, offset: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, offset)
  return buffer.subarray(0, bytesRead)
}

/** @throws Error with the code `EFBIG` for a larger file */
export const readBytes = (path: ConfinedPath, bytesMax = READ_BYTES_MAX): Promise<Buffer> =>
  withFile(path, O_RDONLY, async (file) => {
    const { size } = await file.stat()
    if (size > bytesMax) throw refusal('EFBIG', `${pathText(path)} has more than ${bytesMax} bytes`)
    return readPart(file, 0, size)
  })

export const readText = async (path: ConfinedPath, bytesMax?: number): Promise<string> =>
  (await readBytes(path, bytesMax)).toString()

/** Reads the end of a text file. */
export const readTail = (path: ConfinedPath, bytesMax: number): Promise<string> =>
  withFile(path, O_RDONLY, async (file) => {
    const { size } = await file.stat()
    return (await readPart(file, Math.max(0, size - bytesMax), Math.min(size, bytesMax))).toString()
  })

/** Returns the path of a folder as the kernel shows it, without the links in the trusted folders above it. */
export const resolveFolder = (path: ConfinedPath): Promise<string> => withFolder(path, (folder) => readlink(folder))

export const listNames = (path: ConfinedPath): Promise<string[]> => withFolder(path, (folder) => readdir(folder))

export const listEntries = (path: ConfinedPath): Promise<Omit<Dirent, 'parentPath'>[]> =>
  withFolder(path, (folder) => readdir(folder, { withFileTypes: true }))

/** Describes the entry itself, also if it is a link. @returns undefined if it does not exist */
export const statEntry = (path: ConfinedPath): Promise<Stats | undefined> =>
  withEntry(path, (entry) => lstat(entry)).catch(ignore('ENOENT'))

export const moveEntry = (from: ConfinedPath, to: ConfinedPath): Promise<void> =>
  withEntry(from, (source) => withEntry(to, (target) => rename(source, target)))

/** Creates a symbolic link. */
export const createLink = (target: string, path: ConfinedPath): Promise<void> =>
  withEntry(path, (entry) => symlink(target, entry))

/** Creates a folder and the missing ones on the way to it. */
export const makeFolders = (path: ConfinedPath, mode = 0o777): Promise<void> => withFolder(path, async () => {}, mode)

/** Makes the entries of a folder durable. */
export const syncFolder = (path: ConfinedPath): Promise<void> =>
  withFolder(path, async (folder) => {
    await using handle = await open(folder)
    await handle.sync()
  })

/** Names are bytes, as they need not be valid UTF-8. */
async function removeAt(entry: Buffer): Promise<void> {
  try {
    return await unlink(entry)
  } catch (error) {
    ignore('EISDIR')(error)
  }
  await using folder = await openFolder(entry)
  const opened = Buffer.from(`${descriptorPath(folder.fd)}/`)
  for (const name of await readdir(opened, 'buffer'))
    await removeAt(Buffer.concat([opened, name])).catch(ignore('ENOENT'))
  await rmdir(entry)
}

/** Removes a file, a link, or a folder with its content. It need not exist. */
export const removeEntry = (path: ConfinedPath): Promise<void> =>
  withEntry(path, (entry) => removeAt(Buffer.from(entry))).catch(ignore('ENOENT'))
