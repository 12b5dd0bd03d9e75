import { randomInt } from 'node:crypto'

/** Returns random digits and lower-case letters. */
export const randomId = (length: number): string => Array.from({ length }, () => randomInt(36).toString(36)).join('')
