/** Text in the forms in which editors and shells save it. */

/** The byte-order mark, and its bytes in UTF-8 as AWS's command line reads them with the code page of Windows. */
const BYTE_ORDER_MARK = /^(?:\uFEFF|\u00EF\u00BB\u00BF)/

export const withoutByteOrderMark = (text: string): string => text.replace(BYTE_ORDER_MARK, '')

/**
 * Decodes UTF-8, or UTF-16 as Windows PowerShell writes it, and drops a byte-order mark. The text must begin with such a mark or
 * with an ASCII character, as JSON and keys do.
 */
export function decodeUserText(bytes: Uint8Array): string {
  const [first, second] = bytes
  const isBigEndian = (first === 0xfe && second === 0xff) || first === 0
  const isLittleEndian = (first === 0xff && second === 0xfe) || second === 0
  return new TextDecoder(isBigEndian ? 'utf-16be' : isLittleEndian ? 'utf-16le' : 'utf-8').decode(bytes)
}
