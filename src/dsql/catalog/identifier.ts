import { randomBytes } from 'node:crypto'

const BASE32 = 'abcdefghijklmnopqrstuvwxyz234567'
const LENGTH = 26

/** Returns a random identifier for a job or a session, in the form that Aurora DSQL uses. */
export const newIdentifier = (): string =>
  Array.from(randomBytes(LENGTH), (byte) => BASE32[byte % BASE32.length]).join('')
