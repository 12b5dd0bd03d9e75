import { randomInt } from 'node:crypto'
import type { GetRandomPasswordRequest, GetRandomPasswordResponse } from '@aws-sdk/client-secrets-manager'
import { refuse } from '../../errors/api-error.ts'
import { authorizeAll, type SecretsOperation } from '../requests/secrets-call.ts'

const LENGTH_MAX = 4096
const UPPER = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ'
/** AWS's list. */
const PUNCTUATION = '!"#$%&\'()*+,-./:;<=>?@[\\]^_`{|}~'

const pick = (characters: string): string => characters.charAt(randomInt(characters.length))

export const getRandomPassword: SecretsOperation<GetRandomPasswordRequest, GetRandomPasswordResponse> = (
  input,
  call,
) => {
  authorizeAll(call)
  const { PasswordLength: length = 32, ExcludeCharacters: excluded = '', RequireEachIncludedType: all = true } = input
  const types = [
    input.ExcludeUppercase ? '' : UPPER,
    input.ExcludeLowercase ? '' : UPPER.toLowerCase(),
    input.ExcludeNumbers ? '' : '0123456789',
    input.ExcludePunctuation ? '' : PUNCTUATION,
    input.IncludeSpace ? ' ' : '',
  ]
  const allowed = types
    .map((type) => [...type].filter((each) => !excluded.includes(each)).join(''))
    .filter((type) => type !== '')
  if (!Number.isInteger(length) || length < 1 || length > LENGTH_MAX)
    refuse('InvalidParameterException', `PasswordLength must be between 1 and ${LENGTH_MAX}.`)
  if (allowed.length === 0 || (all && length < allowed.length))
    refuse('InvalidParameterException', 'The password is too short, or has no allowed characters.')
  const characters = Array.from({ length }, (_, i) => pick((all && allowed[i]) || allowed.join('')))
  for (let i = length - 1; i > 0; i--) {
    const other = randomInt(i + 1)
    const [a = '', b = ''] = [characters[i], characters[other]]
    characters[i] = b
    characters[other] = a
  }
  return { RandomPassword: characters.join('') }
}
