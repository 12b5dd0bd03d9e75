import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, Socket } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import pg from 'pg'
import { SqlStateError } from '../rules/errors.ts'
import { type RequestHandler, RequestServer } from './request-server.ts'

async function start(t: TestContext, handler: RequestHandler) {
  const server = new RequestServer(() => handler)
  t.after(() => server.close())
  const [, folder, secret] = /^host=@(\S+) port=5432 user=(\S+)/.exec(await server.listen()) ?? []
  const path = `\0${folder}/.s.PGSQL.5432`
  const logIn = async (user = secret): Promise<pg.Client> => {
    // The driver cannot name an abstract socket.
    const stream = new Socket()
    const open = stream.connect.bind(stream)
    stream.connect = () => open(path)
    const client = new pg.Client({ user, ssl: false, stream: () => stream }).on('error', () => {})
    await client.connect()
    return client
  }
  return { logIn, path }
}

/** Sends a request as `pg_dsql.ask` does. */
async function ask(client: pg.Client, ...request: string[]): Promise<string> {
  let { command } = await client.query(JSON.stringify(request))
  while (command === 'pending') ({ command } = await client.query('["continue"]'))
  return command
}

describe('the request server', () => {
  it('answers with the tag, or with the SQLSTATE of an error', async (t) => {
    const { logIn } = await start(t, ([kind = '']) => {
      if (kind === 'conflict') throw new SqlStateError('conflict')
      if (kind === 'bug') throw new Error('a secret')
      return kind
    })
    const client = await logIn()
    await assert.rejects(ask(client, 'conflict'), { code: '40001' })
    await assert.rejects(ask(client, 'bug'), { code: 'XX000', message: 'server unavailable' })
    assert.equal(await ask(client, 'echo'), 'echo')
  })

  it('keeps a slow request pending, and does not give its answer to the next one', async (t) => {
    const slow = Promise.withResolvers<string>()
    const { logIn } = await start(t, ([kind = '']) => (kind === 'slow' ? slow.promise : kind))
    const client = await logIn()
    assert.equal((await client.query('["slow"]')).command, 'pending')
    assert.equal((await client.query('["next"]')).command, 'pending')
    slow.resolve('late')
    assert.equal(await ask(client, 'continue'), 'next')
  })

  it('closes connections without the secret, and those with long messages', async (t) => {
    const { logIn, path } = await start(t, () => assert.fail('no request is handled'))
    await assert.rejects(logIn('0'.repeat(48)), /terminated|ECONNRESET/)
    const socket = connect(path).on('error', () => {})
    socket.write(Buffer.from([0x7f, 0, 0, 0, 0]))
    await once(socket, 'close')
  })
})
