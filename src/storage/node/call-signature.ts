/**
 * Signatures of calls that can take over or destroy a volume. A signature is a message authentication code with a key
 * from the volume's record in the registry. Nodes receive the key together with their part of the volume.
 *
 * Repeating a signed call does no harm: epochs, memberships and grants only rise, `configure` names the incarnation that it is
 * for, and the id of a dropped volume is not used again.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { SignedCall } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'

const codeOf = (key: string, method: SignedCall, argument: unknown): Buffer =>
  createHmac('sha256', key)
    .update(`${method} ${JSON.stringify(argument)}`)
    .digest()

export const signCall = (key: string, method: SignedCall, argument: unknown): string =>
  codeOf(key, method, argument).toString('base64url')

/**
 * @param key undefined for a volume that this node does not know, or that has no key yet
 * @throws VolumeError `Forbidden`
 */
export function checkSignature(
  key: string | undefined,
  method: SignedCall,
  argument: unknown,
  proof: string | undefined,
): void {
  if (key === undefined) return
  const given = Buffer.from(proof ?? '', 'base64url')
  const expected = codeOf(key, method, argument)
  if (given.length === expected.length && timingSafeEqual(given, expected)) return
  throw new VolumeError('Forbidden', `${method} needs a signature with the volume's key from the registry`)
}
