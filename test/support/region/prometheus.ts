/** The real Prometheus and `promtool`, from the host's package repositories. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { moveIntoPlace, withTemporaryFolder } from '../../../src/engine/installation/installation-folder.ts'
import { PackageClient } from '../../../src/engine/packages/package-client.ts'
import { HOST_REPOSITORIES } from '../../../src/engine/packages/package-source.ts'
import { installProblem } from '../engines/install-problem.ts'
import { engineHome } from '../engines/postgres-instance.ts'
import { endWithUs } from '../harness/child-processes.ts'
import { until } from '../harness/waiting.ts'
import { PROMETHEUS_FOLDER, readPrometheusFile } from './monitoring-files.ts'

const PROGRAMS = join(enginesFolder(engineHome), 'prometheus')
export const PROMTOOL = join(PROGRAMS, 'usr/bin/promtool')

/** Installs the programs once (100 MB). @returns why tests are skipped; undefined when they are installed */
export async function prometheusProblem(): Promise<string | undefined> {
  if (existsSync(PROGRAMS)) return undefined
  try {
    await withTemporaryFolder(PROGRAMS, async (folder) => {
      const client = await PackageClient.open({ folder, source: HOST_REPOSITORIES, omitted: [] })
      const prefix = join(folder, 'programs')
      await mkdir(prefix)
      // Since Debian 13, promtool has its own package.
      await client.unpackAlone(['prometheus', ...(await client.findPackages('promtool'))], prefix, [])
      await moveIntoPlace(prefix, PROGRAMS)
    })
    return undefined
  } catch (error) {
    return installProblem(error)
  }
}

export interface Sample {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [seconds: number, value: string]
}

export interface Prometheus extends AsyncDisposable {
  query(expression: string): Promise<readonly Sample[]>
}

/** Runs it with the configuration of `deploy/`, but with these targets and shorter intervals. @param folder for its files */
export async function startPrometheus(folder: string, targets: readonly string[], port: number): Promise<Prometheus> {
  const configuration = readPrometheusFile('prometheus.yml')
    .replace(/(?<=targets: )\[.*\]/, JSON.stringify(targets))
    .replace('- alerts.yml', `- ${join(PROMETHEUS_FOLDER, 'alerts.yml')}`)
    .replaceAll('_interval: 15s', '_interval: 5s')
  writeFileSync(join(folder, 'prometheus.yml'), configuration)
  const options = ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=127.0.0.1:${port}`]
  const server = spawn(join(PROGRAMS, 'usr/bin/prometheus'), [...options, '--log.level=warn'], {
    cwd: folder,
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  const exited = once(endWithUs(server), 'exit')
  const prometheus: Prometheus = {
    async query(query) {
      const response = await fetch(`http://127.0.0.1:${port}/api/v1/query?${new URLSearchParams({ query })}`)
      if (!response.ok) throw new Error(`${query}: ${await response.text()}`)
      return ((await response.json()) as { data: { result: Sample[] } }).data.result
    },
    async [Symbol.asyncDispose]() {
      server.kill('SIGKILL')
      await exited
    },
  }
  await until('Prometheus responds', () => prometheus.query('up').catch(() => undefined), 60_000).catch(
    async (error) => {
      await prometheus[Symbol.asyncDispose]()
      throw error
    },
  )
  return prometheus
}
