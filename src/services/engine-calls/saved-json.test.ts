import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { FolderBucket } from './folder-bucket.ts'
import { callFunction } from './function-call.ts'
import { findFunction } from './function-list.ts'
import { parseLoadRequest, readObjects } from './s3-objects.ts'

const ENCODINGS: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8 with a byte-order mark': (text) => Buffer.from(`\uFEFF${text}`),
  'UTF-16 with a byte-order mark': (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  'UTF-16, big endian': (text) => Buffer.from(text, 'utf16le').swap16(),
}

const folder = mkdtempSync(join(tmpdir(), 'borealis-json-'))
after(() => rmSync(folder, { recursive: true }))

for (const [encoding, encode] of Object.entries(ENCODINGS))
  describe(`JSON in ${encoding}`, () => {
    const path = join(folder, 'saved.json')
    const save = (value: object): void => writeFileSync(path, encode(JSON.stringify(value)))

    it('can be a manifest', async () => {
      writeFileSync(join(folder, 'größe.csv'), '1\n')
      save({ entries: [{ url: 's3://imports/größe.csv', mandatory: true }] })
      const access = { authorize: () => {}, bucket: async () => new FolderBucket('imports', folder) }
      const request = parseLoadRequest({ source: 'manifest', uri: 's3://imports/saved.json', lineEnd: '\n' })
      assert.equal(Buffer.concat(await Array.fromAsync(readObjects(access, request, []))).toString(), '1\n')
    })

    it('can be the list of functions, and the answer of one', async () => {
      const functions = { show: ['/bin/cat', path] }
      save(functions)
      const { payload } = await callFunction(await findFunction('show', path), Buffer.of(), 60_000)
      assert.deepEqual(JSON.parse(payload.toString()), functions)
    })
  })
