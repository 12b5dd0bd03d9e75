// npm runs this program when the package is packed or installed from git. It creates JavaScript in dist/, because
// Node does not run TypeScript in node_modules. A clone runs its source, so `npm ci` skips the build.
import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { root } from './setup.mjs'

const dist = join(root, 'dist')

if (process.env.npm_command !== 'ci') {
  rmSync(dist, { recursive: true, force: true })
  compile('tsconfig.build.json')
  // The console's modules run in browsers, which have other types.
  compile('src/console/page/tsconfig.build.json')
  renamePrograms()
  copyDataFiles()
  // What other projects import is CommonJS: some test runners load nothing else, and everything else loads it, too.
  compile('tsconfig.library.json')
  writeFileSync(join(dist, 'library', 'package.json'), '{ "type": "commonjs" }\n')
}

function compile(project) {
  const compiler = join(root, 'node_modules', '.bin', 'tsc')
  const { status, error } = spawnSync(compiler, ['--project', project], { cwd: root, stdio: ['ignore', 2, 2] })
  if (error === undefined && status === 0) return
  console.error(`the source was not compiled: ${error?.message ?? 'see the messages above'}`)
  process.exit(1)
}

/** Copies the files that modules read from their own folders: SQL, lists of parameters, and the console's styles. */
function copyDataFiles() {
  for (const file of readdirSync(join(root, 'src'), { recursive: true }))
    if (/\.(sql|jsonl|css|svg)$/.test(file)) cpSync(join(root, 'src', file), join(dist, file))
}

/** Renames programs in strings, such as those of child processes, because the compiler only renames imports. */
function renamePrograms() {
  const files = readdirSync(dist, { recursive: true }).filter((file) => file.endsWith('.js'))
  const names = new Set(files.map((file) => basename(file, '.js')))
  for (const file of files) {
    const path = join(dist, file)
    const code = readFileSync(path, 'utf8')
    const changed = code.replace(/(?<=['"/])([\w-]+)\.ts(?=['"])/g, (all, name) =>
      names.has(name) ? `${name}.js` : all,
    )
    if (changed !== code) writeFileSync(path, changed)
  }
}
