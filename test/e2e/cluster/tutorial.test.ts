// e2e: always
/** Runs the commands of docs/tutorial.md in one shell, and compares their output with the page. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { promisify } from 'node:util'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const ROOT = join(import.meta.dirname, '..', '..', '..')
const END_OF_OUTPUT = '--- end of output ---'
const OMITTED = '...'

interface Step {
  readonly command: string
  readonly output: string
}

function stepsOf(page: string): Step[] {
  const sessions = [...page.matchAll(/^```console\n(.*?)^```/gms)].map(([, session]) => session).join('')
  return [...sessions.matchAll(/^\$ (.*)\n((?:(?!\$ ).*\n)*)/gm)].map(([, command = '', output = '']) => ({
    command,
    output,
  }))
}

/** Returns the lines without padding. Addresses, ids, times and lags differ in each run, so only query results keep their numbers. */
function linesOf({ command, output }: Step): string[] {
  const showsRows = /^borealis (psql|diff) /.test(command)
  return output
    .split('\n')
    .map((line) => line.trim().replace(/\s+/g, ' '))
    .map((line) => (showsRows ? line : line.replace(/(?<=^| )(\d\S*|-)(?= |$)/g, '#')))
    .filter((line) => line !== '')
}

function assertShown(step: Step, output: string): void {
  const pattern = linesOf(step).map((line) => (line === OMITTED ? '(?:.*\n)*' : `${RegExp.escape(line)}\n`))
  const printed = linesOf({ ...step, output }).map((line) => `${line}\n`)
  const message = `${step.command} printed\n${output}\nbut the tutorial shows\n${step.output}`
  assert.match(printed.join(''), new RegExp(`^${pattern.join('')}$`), message)
}

it('the commands of the tutorial print what it shows', { skip: whyNoMount() ?? false }, async () => {
  const steps = stepsOf(readFileSync(join(ROOT, 'docs', 'tutorial.md'), 'utf8'))
  assert(steps.length > 10, `only ${steps.length} commands were found`)
  await using home = await RegionHome.make([])
  const script = steps.map(({ command }) => `${command}\necho '${END_OF_OUTPUT}'`).join('\n')
  const { stdout } = await promisify(execFile)('bash', ['-ec', script], { cwd: ROOT, env: home.environment })
  const outputs = stdout.split(END_OF_OUTPUT)
  for (const [index, step] of steps.entries()) assertShown(step, outputs[index] ?? '')
})
