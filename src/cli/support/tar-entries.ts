/** The ustar format of POSIX, for regular files. Pure. */

const BLOCK_BYTES = 512
const NAME_BYTES_MAX = 100
const FOLDER_BYTES_MAX = 155

export const TAR_END = Buffer.alloc(2 * BLOCK_BYTES)

const octal = (value: number, digits: number): string => value.toString(8).padStart(digits, '0')

/** Returns the header, the content and the padding of a file that only its owner may read. @throws RangeError for a long name */
export function tarEntry(path: string, content: Uint8Array, modifiedMs: number): Buffer {
  const slash = path.lastIndexOf('/')
  const [folder, name] = [path.slice(0, Math.max(slash, 0)), path.slice(slash + 1)]
  if (Buffer.byteLength(name) > NAME_BYTES_MAX || Buffer.byteLength(folder) > FOLDER_BYTES_MAX)
    throw new RangeError(`${path} is too long for an archive`)
  const header = Buffer.alloc(BLOCK_BYTES)
  header.write(name, 0)
  header.write(octal(0o600, 7), 100)
  header.write(octal(0, 7), 108)
  header.write(octal(0, 7), 116)
  header.write(octal(content.length, 11), 124)
  header.write(octal(Math.floor(modifiedMs / 1000), 11), 136)
  // The checksum counts its own field as spaces. The type follows it.
  header.write(`${' '.repeat(8)}0`, 148)
  header.write('ustar\u000000', 257)
  header.write(folder, 345)
  const checksum = header.reduce((sum, byte) => sum + byte, 0)
  header.write(`${octal(checksum, 6)}\u0000`, 148)
  return Buffer.concat([header, content, Buffer.alloc((BLOCK_BYTES - (content.length % BLOCK_BYTES)) % BLOCK_BYTES)])
}
