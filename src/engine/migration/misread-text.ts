/** Recognises UTF-8 that a shell has decoded in a code page, as Windows PowerShell's `>` does before it writes UTF-16. Pure. */
import { isUtf8 } from 'node:buffer'

/** The characters from 0x80 to 0xF0 in code pages 437, 850 and 1252, and in ISO 8859-1. */
const CODE_PAGES = [
  'ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐└┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡',
  'ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\xad',
  '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ\xa0¡¢£¤¥¦§¨©ª«¬\xad®¯°±²³´µ¶·¸¹º»¼½¾¿ÀÁÂÃÄÅÆÇÈÉÊËÌÍÎÏÐÑÒÓÔÕÖ×ØÙÚÛÜÝÞßàáâãäåæçèéêëìíîïð',
  String.fromCharCode(...Array.from({ length: 0x71 }, (_, i) => 0x80 + i)),
]

const isUtf8In = (page: string, run: string): boolean =>
  isUtf8(Uint8Array.from(run, (each) => (page.includes(each) ? 0x80 + page.indexOf(each) : 0xff)))

/** Databases do have misread text in some rows. A file is misread if all its text outside of ASCII is. */
export class MisreadText {
  #pages = CODE_PAGES
  #example: string | undefined

  /** @param text has whole words */
  add(text: string): void {
    for (const [run] of text.matchAll(/[\x80-\uffff]+/g)) {
      if (this.#pages.length === 0) return
      this.#pages = this.#pages.filter((page) => isUtf8In(page, run))
      this.#example ??= run.slice(0, 12)
    }
  }

  /** The first misread characters; undefined if the text is intact. */
  get example(): string | undefined {
    return this.#pages.length === 0 ? undefined : this.#example
  }
}
