/** Parses registry records, which are JSON, and fields that only records of volumes have. */
import { VolumeError } from '../../protocol/errors.ts'
import { type Lsn, lsn, parseVolumeName, type VolumeId } from '../../protocol/lsn.ts'
import { SystemError } from '../../system/system-error.ts'
import { integer, invalidField, parseJson, text } from '../../system/text/json-fields.ts'

/**
 * Parses a record with a field `format`.
 * @param parse validates the fields with the functions of `system/text/json-fields.ts`
 * @throws VolumeError `Corrupt` for an invalid record, `UnsupportedFormat` for another format number
 */
export function parseRecord<T>(json: string, what: string, format: number, parse: (document: unknown) => T): T {
  try {
    const document = parseJson(json, what)
    const found =
      typeof document === 'object' && document !== null && 'format' in document ? document.format : undefined
    if (!Number.isSafeInteger(found) || (found as number) < 1) invalidField(`${what}.format`, 'a format number')
    if (found !== format)
      throw new VolumeError('UnsupportedFormat', `${what} has format ${found}; this version reads ${format}`)
    return parse(document)
  } catch (error) {
    if (!(error instanceof SystemError)) throw error
    throw new VolumeError('Corrupt', error.message, { cause: error })
  }
}

export const lsnField = (value: unknown, path: string): Lsn => lsn(integer(value, path))

export function volumeField(value: unknown, path: string): VolumeId {
  return parseVolumeName(text(value, path)) ?? invalidField(path, 'the name of a volume, such as vol-0a1b2c3d')
}
