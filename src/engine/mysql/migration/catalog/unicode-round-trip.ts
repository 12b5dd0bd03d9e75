/** Lists the codes of MySQL's character sets that a conversion to Unicode and back does not restore. Pure. */

/** Returns the characters from 0xFA40 to 0xFC4B, all of which cp932 also has among NEC's or the standard ones. */
function ibmExtensions(): string {
  const codes = Array.from({ length: 0xfc4b - 0xfa40 + 1 }, (_, i) => [(0xfa40 + i) >> 8, (0xfa40 + i) & 0xff] as const)
  const valid = codes.filter(([, second]) => second >= 0x40 && second <= 0xfc && second !== 0x7f)
  return new TextDecoder('shift_jis').decode(Uint8Array.from(valid.flat()))
}

const NEC_SYMBOLS = '√∠∩∪∫∵≒≡⊥'

/** The characters that have several codes in a character set. */
export const DUPLICATE_CHARACTERS: ReadonlyMap<string, RegExp> = new Map([
  ['armscii8', /['(),.-]/],
  ['big5', /\ufffd/],
  ['cp932', new RegExp(`[${NEC_SYMBOLS}${ibmExtensions()}]`)],
  ['eucjpms', new RegExp(`[${NEC_SYMBOLS}Ⅰ-Ⅹ㈱№℡～]`)],
  ['sjis', /\\/],
  ['tis620', /\ufffd/],
  ['ujis', /[\\~]/],
])

export const hasDuplicateCharacter = (text: string, characterSet: string): boolean =>
  DUPLICATE_CHARACTERS.get(characterSet)?.test(text) === true

/** Whether columns accept codes that have no character in Unicode, and become `?`. */
export const hasUnassignedCodes = (characterSet: string): boolean =>
  /^(?:big5|cp125[0167]|cp932|dec8|eucjpms|euckr|gb18030|gb2312|gbk|geostd8|greek|hebrew|hp8|sjis|swe7|ujis)$/.test(
    characterSet,
  )
