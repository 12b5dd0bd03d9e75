/** Asks the region whether a token of IAM is valid, as PostgreSQL does: by a simple bind of LDAP (RFC 4511) after StartTLS. */
import { connect } from 'node:net'
import { connect as connectTls, type SecureContext } from 'node:tls'
import { element, integer, octets, sequence, tagged } from '../../system/crypto/der.ts'
import { LOGIN_ANSWER_SECONDS_MAX, LOGIN_SERVER_HOST } from './login-server-address.ts'

const SEQUENCE = 0x30
const INTEGER = 0x02
const OCTET_STRING = 0x04
const BIND_REQUEST = 0x60
const BIND_RESPONSE = 0x61
const EXTENDED_REQUEST = 0x77
const RESULT_CODE = 0x0a

export interface LoginServer {
  readonly port: number
  /** The resource id of the cluster. */
  readonly cluster: string
}

const START_TLS = sequence(
  integer(Buffer.of(1)),
  element(EXTENDED_REQUEST, tagged(0, 'primitive', Buffer.from('1.3.6.1.4.1.1466.20037'))),
)

const bindRequest = (name: string, password: string): Buffer =>
  sequence(
    integer(Buffer.of(2)),
    element(
      BIND_REQUEST,
      integer(Buffer.of(3)),
      octets(Buffer.from(name)),
      tagged(0, 'primitive', Buffer.from(password)),
    ),
  )

export interface TokenAnswer {
  readonly isValid: boolean
  /** Why it is not. For a valid token of DSQL: the ARNs of its identity, one in each line. */
  readonly message: string
}

/** A message contains its number and a response: the result, a name, and a text. */
function readAnswer(answer: Buffer): TokenAnswer {
  let at = 0
  /** @returns the length of the element's content, which begins at `at` */
  const enter = (tag: number): number => {
    const first = answer[at + 1] ?? 0
    const lengthBytes = first < 0x80 ? 0 : first & 0x7f
    if (answer[at] !== tag || lengthBytes > 4) return Number.NaN
    at += 2 + lengthBytes
    return lengthBytes === 0 ? first : answer.readUIntBE(at - lengthBytes, lengthBytes)
  }
  enter(SEQUENCE)
  const numberLength = enter(INTEGER)
  at += numberLength
  enter(BIND_RESPONSE)
  const isValid = enter(RESULT_CODE) === 1 && answer[at++] === 0
  const nameLength = enter(OCTET_STRING)
  at += nameLength
  const length = enter(OCTET_STRING)
  return { isValid, message: at + length <= answer.length ? answer.toString('utf8', at, at + length) : '' }
}

/**
 * @param authority trusts the region's authorities, and no others
 * @returns undefined when the region does not answer, or another program does
 */
export function checkToken(
  { port, cluster }: LoginServer,
  authority: SecureContext,
  user: string,
  token: string,
): Promise<TokenAnswer | undefined> {
  return new Promise((resolve) => {
    const socket = connect(port, LOGIN_SERVER_HOST)
    const end = (answer?: TokenAnswer): void => {
      resolve(answer)
      clearTimeout(deadline)
      socket.destroy()
    }
    const deadline = setTimeout(() => end(), LOGIN_ANSWER_SECONDS_MAX * 1000)
    socket.on('error', () => end())
    socket.on('close', () => end())
    // What the first answer says does not matter, as any program may have sent it.
    socket.once('data', () => {
      const secure = connectTls({ socket, host: LOGIN_SERVER_HOST, secureContext: authority, rejectUnauthorized: true })
      secure.on('error', () => end())
      secure.once('data', (answer: Buffer) => end(readAnswer(answer)))
      secure.once('secureConnect', () => secure.write(bindRequest(`${user} ${cluster}`, token)))
    })
    socket.write(START_TLS)
  })
}
