// e2e: release
/**
 * Installs the package in the ways that users do, each time into an empty project, starts a region and asks its database.
 *
 *   npm run test-package [-- --way file|git|global|pnpm|examples|ci ...]
 *
 * `examples` runs the examples of docs/use/testing.md, each with its test runner, and `ci` the commands of those in docs/ci.
 *
 * Needs the npm registry, `psql`, and what a region needs.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'

const ROOT = join(import.meta.dirname, '../../..')

/** Excludes this project's programs, and the settings of npm and the test runner: with those, `node --test` would run nothing. */
const environment = Object.fromEntries(
  Object.entries(process.env)
    .filter(([name]) => !/^(?:npm_|INIT_CWD|NODE_COMPILE_CACHE|NODE_TEST_)/.test(name))
    .map(([name, value]) => [
      name,
      name === 'PATH'
        ? value
            ?.split(':')
            .filter((folder) => !folder.includes('node_modules'))
            .join(':')
        : value,
    ]),
)

const run = (folder: string, command: readonly string[], extra: NodeJS.ProcessEnv = {}): string => {
  const [program = '', ...args] = command
  return execFileSync(program, args, {
    cwd: folder,
    env: { ...environment, ...extra },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: 900_000,
  })
}

/** Installs the package in `project`. @returns the command that runs it */
type Install = (project: string, packed: string) => readonly string[]

const WAYS: Readonly<Record<string, Install>> = {
  file: (project, packed) => {
    run(project, ['npm', 'install', packed])
    return ['npx', '--no', 'borealis']
  },
  git: (project) => {
    run(project, ['npm', 'install', `git+file://${ROOT}`])
    return ['npx', '--no', 'borealis']
  },
  global: (project, packed) => {
    run(project, ['npm', 'install', '--global', '--prefix', join(project, 'prefix'), packed])
    return [join(project, 'prefix', 'bin', 'borealis')]
  },
  /** Runs no scripts of dependencies, and gives each package only its own dependencies. */
  pnpm: (project, packed) => {
    run(project, ['npx', '--yes', 'pnpm@10', 'add', packed])
    return [join(project, 'node_modules', '.bin', 'borealis')]
  },
}

/** @param body gets an empty project in a folder that other users can pass through, as engines run as such users */
function inProject(body: (project: string, folder: string) => void): void {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-package-'))
  chmodSync(folder, 0o711)
  const project = join(folder, 'project')
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "name": "project", "private": true }\n')
  try {
    body(project, folder)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Fetches the files that the console's document names, and the modules that these import. */
const LOAD_CONSOLE = String.raw`
  const link = process.argv[1]
  const paths = new Set((await (await fetch(link)).text()).match(/\/console\/[^"]+[^"/](?=")/g))
  for (const path of paths) {
    const url = new URL(path, link)
    const response = await fetch(url)
    if (!response.ok) throw new Error(path + ' is missing')
    for (const [, name] of (await response.text()).matchAll(/(?:^import .*from |import\()["'](\.[^"']+)["']/gm))
      paths.add(new URL(name, url).pathname.replace(/^\/engine\//, '/console/engine/'))
  }
  if (!paths.has('/console/engine/mysql/wire/lexer.js')) throw new Error('the imports were not followed')`

function checkRegion(install: Install, packed: string): void {
  inProject((project, folder) => {
    const home = { BOREALIS_HOME: join(folder, 'home'), BOREALIS_API: '127.0.0.1:0', BOREALIS_HOSTS_FILE: 'none' }
    const borealis = install(project, packed)
    try {
      run(project, [...borealis, 'up', '--detach', '--readers', '0'], home)
      const answer = run(project, [...borealis, 'psql', 'demo', '-Atc', 'SELECT 6 * 7'], home)
      assert.equal(answer.trim(), '42')
      run(project, [...borealis, 'dsql', 'create', 'ledger'], home)
      assert.equal(run(project, [...borealis, 'dsql', 'psql', 'ledger', '-Atc', 'SELECT 7'], home).trim(), '7')
      assert.match(run(project, [...borealis, 'cluster', 'url', 'demo', '--format', 'prisma'], home), /client\.ts"/)
      run(project, [process.execPath, '--eval', LOAD_CONSOLE, run(project, [...borealis, 'console'], home).trim()])
    } finally {
      if (existsSync(home.BOREALIS_HOME)) run(project, [...borealis, 'down'], home)
    }
  })
}

// -------------------------------------------------------------- the test library

/** By the heading in docs/use/testing.md. */
const RUNNERS: Readonly<Record<string, { readonly packages: readonly string[]; readonly command: readonly string[] }>> =
  {
    'node:test': { packages: [], command: ['node', '--test'] },
    Vitest: { packages: ['vitest'], command: ['npx', '--no', 'vitest', 'run'] },
    Jest: { packages: ['jest'], command: ['npx', '--no', 'jest'] },
  }

const TYPED_USE = `import { type ClusterOptions, startCluster, type TestCluster } from 'borealis'
const options: ClusterOptions = { readers: 1, parameters: { work_mem: '8192' } }
export const cluster: Promise<TestCluster> = startCluster(options)
// @ts-expect-error
startCluster({ readers: 'one' })
`

function exampleOf(page: string, heading: string): string {
  const [, code] = new RegExp(`^### ${heading}\\n+\`\`\`js\\n(.*?)^\`\`\``, 'ms').exec(page) ?? []
  assert(code !== undefined, `docs/use/testing.md has no example for ${heading}`)
  return code
}

function checkTypes(project: string): void {
  writeFileSync(join(project, 'use.mts'), TYPED_USE)
  writeFileSync(join(project, 'use.cts'), TYPED_USE)
  const compiler = join(ROOT, 'node_modules', '.bin', 'tsc')
  const options = ['--noEmit', '--strict', '--module', 'nodenext', '--types', 'node']
  const types = ['--typeRoots', join(ROOT, 'node_modules', '@types')]
  run(project, [compiler, ...options, ...types, 'use.mts', 'use.cts'])
}

function checkExamples(packed: string): void {
  const page = readFileSync(join(ROOT, 'docs', 'use', 'testing.md'), 'utf8')
  inProject((project, folder) => {
    run(project, ['npm', 'install', packed, 'pg'])
    checkTypes(project)
    for (const [heading, { packages, command }] of Object.entries(RUNNERS)) {
      if (packages.length > 0) run(project, ['npm', 'install', '--save-dev', ...packages])
      writeFileSync(join(project, 'database.test.js'), exampleOf(page, heading))
      run(project, command, { BOREALIS_CACHE: join(folder, 'cache') })
      console.log(`examples: ${heading} passed`)
    }
  })
}

interface Workflow {
  readonly jobs: { readonly test: { readonly steps: readonly { readonly run?: string }[] } }
  readonly test: { readonly script: readonly string[] }
}

const stepsOf = ({ jobs }: Workflow): readonly string[] => jobs.test.steps.flatMap(({ run: command }) => command ?? [])

/** The commands of each example in docs/ci. */
const CI_COMMANDS: Readonly<Record<string, (workflow: Workflow) => readonly string[]>> = {
  'github-actions.yml': stepsOf,
  'gitlab-ci.yml': ({ test }) => test.script,
  'circleci.yml': stepsOf,
}

function checkCiExamples(packed: string): void {
  const page = readFileSync(join(ROOT, 'docs', 'use', 'testing.md'), 'utf8')
  assert.deepEqual(readdirSync(join(ROOT, 'docs', 'ci')).sort(), Object.keys(CI_COMMANDS).sort())
  inProject((project, folder) => {
    run(project, ['npm', 'install', packed, 'pg', 'yaml'])
    run(project, ['npm', 'pkg', 'set', 'scripts.test=node --test'])
    writeFileSync(join(project, 'database.test.js'), exampleOf(page, 'node:test'))
    for (const [name, commandsOf] of Object.entries(CI_COMMANDS)) {
      const file = join(ROOT, 'docs', 'ci', name)
      const parse = `console.log(JSON.stringify(require('yaml').parse(require('fs').readFileSync(process.argv[1], 'utf8'))))`
      const commands = commandsOf(JSON.parse(run(project, ['node', '-e', parse, file])))
      assert(commands.includes('npm test'), name)
      // Those with sudo prepare the machines of the service.
      for (const command of commands.filter((each) => !each.startsWith('sudo ')))
        run(project, ['bash', '-ec', command], {
          BOREALIS_CACHE: join(folder, 'cache'),
          BOREALIS_HOME: join(folder, 'home'),
        })
      console.log(`ci: the commands of ${name} passed`)
    }
  })
}

const CHECKS: Readonly<Record<string, (packed: string) => void>> = {
  ...Object.fromEntries(
    Object.entries(WAYS).map(([name, install]) => [name, (packed: string) => checkRegion(install, packed)]),
  ),
  examples: checkExamples,
  ci: checkCiExamples,
}

const { values } = parseArgs({ options: { way: { type: 'string', multiple: true } } })
const names = values.way ?? Object.keys(CHECKS)
const unknown = names.find((name) => !Object.hasOwn(CHECKS, name))
if (unknown !== undefined) throw new Error(`--way ${unknown}: must be one of ${Object.keys(CHECKS).join(', ')}`)

it('the installed package works', async (t) => {
  const packs = mkdtempSync(join(tmpdir(), 'borealis-pack-'))
  t.after(() => rmSync(packs, { recursive: true, force: true }))
  const [{ filename }] = JSON.parse(run(ROOT, ['npm', 'pack', '--json', '--pack-destination', packs]))
  for (const name of names) await t.test(name, () => CHECKS[name]?.(join(packs, filename)))
})
