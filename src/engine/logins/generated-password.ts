import { randomInt } from 'node:crypto'

/** Letters and digits only: RDS forbids `/`, `"`, `@` and spaces, and users paste passwords into URLs. */
const CHARACTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789'
/** 190 bits. */
const LENGTH = 32

export const generatePassword = (): string =>
  Array.from({ length: LENGTH }, () => CHARACTERS[randomInt(CHARACTERS.length)]).join('')
