/** Lists the sockets on which processes listen, from /proc. */
import { globSync, readFileSync, readlinkSync } from 'node:fs'

export interface ListeningSocket {
  readonly kind: 'tcp' | 'udp' | 'unix'
  /** ADDRESS:PORT or a path; names in the abstract namespace start with @. */
  readonly address: string
}

/** A UDP socket that is connected, such as that for statistics in PostgreSQL 14, receives nothing from others. */
const LISTENING = { tcp: '0A', udp: '07' } as const
/** SO_ACCEPTCON */
const ACCEPTS = 0x10000

/** /proc/net has addresses in words of 32 bits, each in the byte order of the processor. */
function addressOf(text: string): string {
  const [host = '', port = ''] = text.split(':')
  const words = host.match(/.{8}/g) ?? []
  const bytes = words.flatMap((word) => [...Buffer.from(word, 'hex')].reverse())
  const ip = bytes.length === 4 ? bytes.join('.') : `[${Buffer.from(bytes).toString('hex').match(/.{4}/g)?.join(':')}]`
  return `${ip}:${Number.parseInt(port, 16)}`
}

function internetSockets(kind: 'tcp' | 'udp', inodes: ReadonlySet<string>): ListeningSocket[] {
  return [kind, `${kind}6`].flatMap((file) =>
    readFileSync(`/proc/net/${file}`, 'utf8')
      .split('\n')
      .slice(1)
      .map((line) => line.trim().split(/\s+/))
      .filter(([, , , state, , , , , , inode = '']) => inodes.has(inode) && state === LISTENING[kind])
      .map(([, local = '']) => ({ kind, address: addressOf(local) })),
  )
}

function unixSockets(inodes: ReadonlySet<string>): ListeningSocket[] {
  return readFileSync('/proc/net/unix', 'utf8')
    .split('\n')
    .slice(1)
    .map((line) => /^\S+ \S+ \S+ (\S+) \S+ \S+ +(\d+)(?: (.*))?$/.exec(line))
    .filter(
      (match) => match !== null && inodes.has(match[2] ?? '') && (Number.parseInt(match[1] ?? '', 16) & ACCEPTS) > 0,
    )
    .map((match) => ({ kind: 'unix', address: match?.[3] ?? '' }))
}

export function listeningSockets(pids: readonly number[]): ListeningSocket[] {
  const inodes = new Set<string>()
  for (const pid of pids) {
    // A process may have ended meanwhile.
    for (const fd of globSync('*', { cwd: `/proc/${pid}/fd` })) {
      try {
        const [, inode] = /^socket:\[(\d+)\]$/.exec(readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? []
        if (inode !== undefined) inodes.add(inode)
      } catch {
        // The socket was closed meanwhile.
      }
    }
  }
  return [...internetSockets('tcp', inodes), ...internetSockets('udp', inodes), ...unixSockets(inodes)]
}
