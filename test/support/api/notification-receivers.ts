/** Endpoints for SNS subscriptions on free local ports: a web server and a mail server. */
import { once } from 'node:events'
import { createServer as createHttpServer, type IncomingHttpHeaders, type RequestListener } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import type { Certified } from '../../../src/system/crypto/certificates.ts'
import { until } from '../harness/waiting.ts'

export async function listen(server: Server, port = 0): Promise<number> {
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

export interface Posted {
  readonly path: string
  readonly headers: IncomingHttpHeaders
  readonly body: string
  /** undefined: it got no response. */
  readonly status: number | undefined
  readonly atMs: number
}

export type Envelope = Readonly<Record<string, string>>

export class WebReceiver implements Disposable {
  readonly requests: Posted[] = []
  /** Chooses the status of a response; undefined: none is sent. Redirects lead to `/moved`. */
  statusFor: (path: string, body: string) => number | undefined = () => 200
  url = ''
  readonly #server

  private constructor(tls: Certified | undefined) {
    const respond: RequestListener = async (request, response) => {
      const { url: path = '', headers } = request
      const body = await text(request).catch(() => undefined)
      if (body === undefined) return
      const status = this.statusFor(path, body)
      this.requests.push({ path, headers, body, status, atMs: performance.now() })
      if (status !== undefined) response.writeHead(status, { location: '/moved' }).end()
    }
    this.#server = tls ? createHttpsServer({ key: tls.key, cert: tls.certificate }, respond) : createHttpServer(respond)
  }

  static async start(tls?: Certified, port?: number): Promise<WebReceiver> {
    const receiver = new WebReceiver(tls)
    receiver.url = `${tls ? 'https' : 'http'}://127.0.0.1:${await listen(receiver.#server, port)}`
    return receiver
  }

  at(path: string, type = 'Notification'): Posted[] {
    return this.requests.filter((each) => each.path === path && each.headers['x-amz-sns-message-type'] === type)
  }

  /** Returns the messages that it has accepted. */
  accepted(path: string, type?: string): Envelope[] {
    return this.at(path, type).flatMap(({ status, body }) => (status === 200 ? [JSON.parse(body)] : []))
  }

  /** Waits until it has accepted a number of messages. */
  received(path: string, count: number, type?: string): Promise<Envelope[]> {
    return until(
      `${count} messages at ${path}`,
      () => this.accepted(path, type).length >= count && this.accepted(path, type),
    )
  }

  async confirmation(path: string): Promise<Envelope> {
    return (await this.received(path, 1, 'SubscriptionConfirmation'))[0] ?? {}
  }

  [Symbol.dispose](): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }
}

export interface ReceivedMail {
  /** The commands before `DATA`. */
  readonly commands: readonly string[]
  /** Header and body, with quoted-printable decoded. */
  readonly text: string
}

const decoded = (lines: readonly string[]): string =>
  lines
    .join('\n')
    .replaceAll('=\n', '')
    .replace(/=([\dA-F]{2})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)))

export class MailReceiver implements Disposable {
  readonly mails: ReceivedMail[] = []
  /** Responses to the next messages, instead of accepting them. */
  readonly refusals: string[] = []
  port = 0
  readonly #server = createServer((socket) => {
    const commands: string[] = []
    let lines: string[] | undefined
    const responseTo = (line: string): string | undefined => {
      if (lines === undefined) {
        commands.push(line)
        if (line === 'DATA') lines = []
        return { EHLO: '250-test\r\n250 AUTH PLAIN', AUTH: '235 ok', DATA: '354 go on' }[line.slice(0, 4)] ?? '250 ok'
      }
      if (line !== '.') return void lines.push(line.replace(/^\./, ''))
      const refusal = this.refusals.shift()
      if (refusal === undefined) this.mails.push({ commands, text: decoded(lines) })
      lines = undefined
      return refusal ?? '250 ok'
    }
    socket.on('error', () => {}).write('220 test\r\n')
    createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY })
      .on('error', () => {})
      .on('line', (line) => {
        const response = responseTo(line)
        if (response !== undefined) socket.write(`${response}\r\n`)
      })
  })

  static async start(): Promise<MailReceiver> {
    const receiver = new MailReceiver()
    receiver.port = await listen(receiver.#server)
    return receiver
  }

  /** Waits for the next message, and removes it. */
  next(): Promise<ReceivedMail> {
    return until('an e-mail', () => this.mails.shift())
  }

  [Symbol.dispose](): void {
    this.#server.close()
  }
}
