/** Users wait for a command to start, so each loads only the modules that it needs. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = join(import.meta.dirname, '../..')

/** Cannot be created, so every command ends early. */
const HOME = '/dev/null/home'

/** Prints the files that its process has loaded, when the process ends. */
const LOAD_RECORDER = `data:text/javascript,${encodeURIComponent(`
  import { registerHooks } from 'node:module'
  import { writeSync } from 'node:fs'
  const urls = []
  registerHooks({ load: (url, context, next) => (urls.push(url), next(url, context)) })
  process.on('exit', () => writeSync(2, JSON.stringify(urls)))
`)}`

/** @returns paths in this repository that a command loads when no region runs */
const loadedBy = (...args: readonly string[]): string[] => loadedFrom('src/cli/main.ts', ...args)

function loadedFrom(program: string, ...args: readonly string[]): string[] {
  const { stderr } = spawnSync(process.execPath, ['--import', LOAD_RECORDER, join(ROOT, program), ...args], {
    encoding: 'utf8',
    env: { ...process.env, BOREALIS_HOME: HOME },
    timeout: 60_000,
  })
  const urls = JSON.parse(stderr.slice(stderr.indexOf('["file:'))) as string[]
  return urls.filter((url) => url.startsWith('file:')).map((url) => relative(ROOT, fileURLToPath(url)))
}

const HEAVY = /^node_modules|^src\/(api|console|volume|filesystem|fuse|instance)\/|src\/region\/region\.ts/

describe('modules that a command loads', () => {
  it('help: only the command line and the descriptions of engines', () => {
    const loaded = loadedBy('help')
    assert.ok(loaded.includes('src/cli/usage/help-text.ts'))
    assert.deepEqual(loaded.filter((path) => !/^src\/(cli|engine)\//.test(path)).sort(), [
      'src/host/home/environment.ts',
      'src/host/home/home.ts',
      'src/records/quotas.ts',
      'src/system/coded-error.ts',
      'src/system/log-line.ts',
      'src/system/own-imports.ts',
      'src/system/user-error.ts',
    ])
  })

  it('--help: the definition of this command only, and not its handler', () => {
    const loaded = loadedBy('status', '--help')
    assert.deepEqual(
      loaded.filter((path) => /definitions|status|engine/.test(path)),
      ['src/cli/definitions/status.ts'],
    )
  })

  for (const command of ['status', 'psql demo', 'cluster password demo', 'credentials', 'up --detach --memory-mib no'])
    it(`${command}: no package, and no module of the region`, () => {
      const loaded = loadedBy(...command.split(' '))
      assert.ok(loaded.length > 5)
      assert.deepEqual(
        loaded.filter((path) => HEAVY.test(path)),
        [],
      )
    })

  it('up: no region before the agent is started', () => {
    const loaded = loadedBy('up', '--no-demo')
    assert.ok(loaded.includes('src/host/agent-process.ts'))
    assert.deepEqual(
      loaded.filter((path) => /^node_modules|src\/region\/region\.ts|local-agent/.test(path)),
      [],
    )
  })

  it('up: the region, without AWS schemas and database drivers, which would delay the start of storage', () => {
    const loaded = [...loadedBy('up', '--no-demo'), ...loadedFrom('src/cli/up/up-foreground.ts')]
    assert.ok(loaded.includes('src/region/region.ts'))
    assert.deepEqual(
      loaded.filter((path) => /^node_modules\/(@aws-sdk|@smithy|pg|prom-client)\//.test(path)),
      [],
    )
  })
})

it('node:http comes from getBuiltinModule, as an import also loads its WebSocket client: 0.1 s and 5 MB', () => {
  const sources = globSync('src/**/*.ts', { cwd: ROOT, exclude: ['**/*.test.ts'] })
  const imports = (path: string) => /^import (?!type)[^']*'node:http'/m.test(readFileSync(join(ROOT, path), 'utf8'))
  assert.deepEqual(sources.filter(imports), [])
})
