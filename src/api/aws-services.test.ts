/** A service that exists only here shows that one object is all that a region needs to know of a service. */
import assert from 'node:assert/strict'
import { describe, it, mock, type TestContext } from 'node:test'
import { signingOf, userWithPolicy } from '../../test/support/api/account-fixture.ts'
import { startApi } from '../../test/support/api/api-server.ts'
import { type Signing, send } from '../../test/support/api/signed-request.ts'
import { until } from '../../test/support/harness/waiting.ts'
import { ServiceSchedule } from '../control/accounts/service-schedule.ts'
import type { ControlPlane } from '../control/interface/control-plane.ts'
import { AWS_SERVICES } from './aws-services.ts'
import { authorize } from './calls/authorization.ts'
import type { AwsService, Operations } from './calls/service.ts'
import { jsonResponder } from './protocols/json-responder.ts'
import type { OperationShape } from './query/shapes.ts'

const notesOf = ({ database }: ControlPlane): string[] =>
  database.all('SELECT text FROM note WHERE account = :account ORDER BY text').map(({ text }) => String(text))

const ADD_NOTE: OperationShape = {
  name: 'AddNote',
  input: {
    kind: 'structure',
    name: 'AddNoteRequest',
    members: [{ name: 'Text', shape: { kind: 'string' }, required: true, sensitive: false }],
  },
  output: null,
}

const NOTES: Operations = {
  shapes: new Map([[ADD_NOTE.name, ADD_NOTE]]),
  async run(name, { Text }, context) {
    authorize(context, { action: `notes:${name}`, resource: '*' })
    context.plane.database.run('INSERT INTO note VALUES (:account, ?)', String(Text))
    return { Notes: notesOf(context.plane) }
  },
}

/** Drafts expire, and the note `keep` prevents the deletion of its account. */
const notesService = () =>
  ({
    name: 'notes',
    tables: [
      (database) => database.exec('CREATE TABLE IF NOT EXISTS note (account TEXT NOT NULL, text TEXT NOT NULL)'),
    ],
    operations: mock.fn(async () => ({ responder: jsonResponder('Notes', NOTES) })),
    schedule: [
      {
        everyMs: 10,
        run: ({ plane }) => plane.database.run("DELETE FROM note WHERE account = :account AND text = 'draft'"),
      },
    ],
    owned: ({ plane }) => ({ 'kept note': notesOf(plane).filter((text) => text === 'keep').length }),
  }) satisfies AwsService

async function addNote(signing: Signing, Text: string): Promise<Record<string, unknown>> {
  const headers = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': 'Notes.AddNote' }
  return JSON.parse((await send(signing, JSON.stringify({ Text }), { service: 'notes', headers })).text)
}

/** Starts a region with the service and a second account. */
async function regionWith(context: TestContext, service: AwsService) {
  const api = await startApi({ services: [...AWS_SERVICES, service] })
  const { accounts } = api.plane
  const said: string[] = []
  const schedule = new ServiceSchedule(accounts, (line) => said.push(line))
  context.after(async () => {
    await schedule.stop()
    await api[Symbol.asyncDispose]()
  })
  const { id } = accounts.create('member', Date.now())
  const rows = () =>
    api.plane.store.database.prepare('SELECT account, text FROM note ORDER BY text').all().map(Object.values)
  return { api, accounts, schedule, said, id, rows, first: signingOf(api), member: signingOf(api, id) }
}

describe('a service that is added to the list', () => {
  it('is loaded at its first request, and keeps the rows of accounts apart', async (context) => {
    const service = notesService()
    const { api, first, member } = await regionWith(context, service)
    await api.server.prepare()
    assert.equal(service.operations.mock.callCount(), 0)
    assert.deepEqual(await addNote(first, 'a'), { Notes: ['a'] })
    assert.deepEqual(await addNote(member, 'b'), { Notes: ['b'] })
    assert.deepEqual(await addNote(first, 'c'), { Notes: ['a', 'c'] })
    assert.equal(service.operations.mock.callCount(), 1)
    assert.equal(api.calls.at(-1)?.eventSource, 'notes.amazonaws.com')
  })

  it('checks signatures and policies, and refuses in its own protocol', async (context) => {
    const { api, first, rows } = await regionWith(context, notesService())
    const user = await userWithPolicy(api, 'reader', [{ Effect: 'Allow', Action: 'notes:List*', Resource: '*' }])
    const forged = { ...first, credentials: { ...first.credentials, secretAccessKey: 'wrong' } }
    assert.equal((await addNote(forged, 'a')).__type, 'InvalidSignatureException')
    assert.equal((await addNote(user, 'a')).__type, 'AccessDeniedException')
    assert.deepEqual(rows(), [])
  })

  it('has its scheduled work done for each account, also when it fails for another one', async (context) => {
    const service = notesService()
    const failing: AwsService = {
      ...service,
      schedule: service.schedule.map(({ everyMs, run }) => ({
        everyMs,
        run: (account) => (account.plane.isMember ? run(account) : assert.fail('broken')),
      })),
    }
    const { api, schedule, said, id, rows, first, member } = await regionWith(context, failing)
    for (const signing of [first, member]) await addNote(signing, 'draft')
    await addNote(member, 'final')
    schedule.start()
    await until('a draft has expired', () => rows().length === 2)
    assert.deepEqual(rows(), [
      [api.plane.account, 'draft'],
      [id, 'final'],
    ])
    assert.equal(said[0], `notes: scheduled work for account ${api.plane.account} failed: broken`)
  })

  it('can prevent the deletion of an account, and loses its rows with it', async (context) => {
    const closed: string[] = []
    const service: AwsService = { ...notesService(), close: ({ plane }) => void closed.push(plane.account) }
    const { api, accounts, id, rows, first, member } = await regionWith(context, service)
    await addNote(first, 'a')
    for (const text of ['b', 'keep']) await addNote(member, text)
    await assert.rejects(accounts.delete(id), /account member still has 1 kept note: delete them first/)
    accounts.of(id).plane.database.run("DELETE FROM note WHERE account = :account AND text = 'keep'")
    await accounts.delete(id)
    assert.deepEqual(rows(), [[api.plane.account, 'a']])
    assert.deepEqual(closed, [id])
    assert.equal((await addNote(member, 'c')).__type, 'UnrecognizedClientException')
  })
})
