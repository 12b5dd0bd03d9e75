/** `borealis up`: runs the region in this process. */

import { once } from 'node:events'
import { existsSync } from 'node:fs'
import type { NewCluster } from '../../control/new-clusters.ts'
import { engineNamed } from '../../engine/engines.ts'
import { reportInstallations } from '../../engine/installation/installation-reports.ts'
import { recordUpListeners } from '../../host/clients/up-listeners.ts'
import { configuredRelease } from '../../kubernetes/release.ts'
import { RISKY_REGION, RISKY_REGION_WARNING } from '../../records/names/region-name.ts'
import { apiAddress } from '../../region/api/api-address.ts'
import { regionHandlers, regionOperator } from '../../region/commands/command-handlers.ts'
import { type Handlers, STOPPING, serveCommands } from '../../region/commands/control-socket.ts'
import { RegionCommands } from '../../region/commands/region-commands.ts'
import { buildStatus } from '../../region/commands/region-report.ts'
import { DEMO } from '../../region/endpoints/listen-target.ts'
import { nameSettings } from '../../region/endpoints/region-names.ts'
import { Region } from '../../region/region.ts'
import { within } from '../../system/time/within.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { wantsInsights } from '../input/insights-default.ts'
import { print, tell } from '../output/print.ts'
import { connectionText } from './connection-text.ts'
import type { OwnHost, UpOptions } from './up-options.ts'
import { forwardToWriter } from './writer-forwarder.ts'

/** How long responses to commands may take to be sent when the region has stopped. */
const RESPONSES_MS_MAX = 200
/** A region whose home was deleted cannot be stopped by commands, and keeps the addresses that a new region there needs. */
const HOME_CHECK_MS = 2000
/** Loading the API's schemas must not compete with the first queries of a user who waited for the region. */
const PREPARE_API_AFTER_MS = 1000

/** Runs the region until Ctrl-C, a signal or `borealis down`, or until it is converted to one with several hosts. */
export async function runRegion(options: UpOptions, host: OwnHost): Promise<'stopped' | 'converted'> {
  const { home, demo, engine, readers, copies, listen, nodeSettings, memoryMib } = options
  const names = nameSettings()
  /** Commands that wait until the region is up, or down. */
  const waiting = new Set<(line: string) => void>()
  const say = (line: string): void => {
    print(line)
    for (const each of waiting) each(line)
  }
  const { databases, notice } = host.place
  recordUpListeners(home, { forwarder: listen ? { ...listen, cluster: DEMO } : undefined })
  const region = await Region.open({
    home,
    copies,
    nodeSettings,
    memoryMib,
    agent: host.process.agent,
    databases,
    names,
    api: apiAddress(),
    say,
  })
  host.settings.save()
  await host.process.ready
  if (region.control.region === RISKY_REGION) say(`note: ${RISKY_REGION_WARNING}`)
  const forwarder = listen && (await forwardToWriter(region, listen, say))
  const commands = new RegionCommands(region)
  const stopped = Promise.withResolvers<'stopped' | 'converted'>()
  const isStopping = (): boolean => region.state === 'stopping' || region.state === 'stopped'
  let stopping: Promise<void> | undefined
  const stopAll = (): Promise<void> => (stopping ??= stopRegionAndHost(region, host))
  const stop = (): void => {
    if (isStopping()) return
    print('stopping the region; the data is kept')
    stopAll().then(() => stopped.resolve('stopped'), stopped.reject)
  }

  const isUp = Promise.withResolvers<readonly string[]>()
  isUp.promise.catch(() => {})
  const handlers: Handlers = {
    ...regionHandlers(region, commands),
    ready: (_, tell) => {
      waiting.add(tell)
      return Promise.race([isUp.promise, stopped.promise.then(() => ['the region was stopped'])]).finally(() =>
        waiting.delete(tell),
      )
    },
    convert: async (place) => {
      const { decideConversion, prepareConversion } = await import('../../region/hosts/conversion.ts')
      await isUp.promise
      await prepareConversion(home, place)
      if (isStopping()) throw new UserError(STOPPING)
      say('converting the region to one with several hosts; databases continue to run')
      decideConversion(home, region.store, place)
      stopping = region.leave()
      await stopping.then(() => stopped.resolve('converted'), stopped.reject)
      return null
    },
    down: async (_, tell) => {
      waiting.add((line) => line.startsWith('warning:') && tell(line))
      stop()
      await stopped.promise
      return null
    },
  }
  const server = await serveCommands(home, handlers, () => region.state)
  region.operator = regionOperator(region)
  const checkHome = (): void => {
    if (existsSync(home.socket) || isStopping()) return
    print(`${home.root} was deleted, so commands cannot reach this region: it stops`)
    stop()
  }
  setInterval(checkHome, HOME_CHECK_MS).unref()
  const changeCopies = async (): Promise<void> => {
    if (copies === undefined || copies === region.storageNodes.copies || isStopping()) return
    print(`changing the number of copies to ${copies}; databases continue to run`)
    await region.changeCopies(copies)
  }
  const endReports = reportInstallations(home.root, say)
  const newDemo = { name: DEMO, engine, engineVersion: undefined, readers: databases === undefined ? readers : 0 }
  void bringUp(region, commands, demo ? newDemo : null, notice, say)
    .finally(endReports)
    .then(
      (problems) => {
        isUp.resolve(problems)
        changeCopies().catch((error: unknown) => print(`copies: ${messageOf(error)}`))
      },
      (error: unknown) => {
        isUp.reject(error)
        // An operation that the stop interrupted must not interrupt the stop.
        if (!isStopping()) stopped.reject(error)
      },
    )
  void host.signalled.then(stop)
  try {
    return await stopped.promise
  } catch (error) {
    await stopAll()
    throw error
  } finally {
    forwarder?.close()
    // Lets responses to commands be sent.
    await within(RESPONSES_MS_MAX, once(server.close(), 'close'))
  }
}

async function stopRegionAndHost(region: Region, host: OwnHost): Promise<void> {
  try {
    await region.stop()
  } finally {
    await host.process.stop()
  }
}

/** If the default version cannot be downloaded, the engine may have another one, which it selects from then on. */
async function installDefault(name: string, home: string, say: (line: string) => void): Promise<void> {
  const engine = engineNamed(name)
  try {
    await engine.programs.install(home, engine.versions.select().name)
  } catch (error) {
    say(messageOf(error))
  }
}

/**
 * @param demo the cluster to create unless it exists; null: none
 * @param notice what users should know before databases are created
 * @returns what is not available, and why
 */
async function bringUp(
  region: Region,
  commands: RegionCommands,
  demo: NewCluster | null,
  notice: string | null,
  say: (line: string) => void,
): Promise<string[]> {
  const { copies } = region.storageNodes
  say(`starting storage: ${copies === 1 ? 'one copy' : `${copies} copies in three zones`}`)
  await region.start(demo !== null)
  if (region.state !== 'running') return []
  if (notice !== null) say(notice)
  const release = configuredRelease()
  if (release !== undefined)
    void (await import('../../region/hosts/kubernetes-region.ts')).runController(release, region, say)
  const problems: string[] = []
  if (demo !== null && region.store.cluster(DEMO) === undefined) {
    say(`creating cluster ${DEMO}`)
    await installDefault(demo.engine, region.home.root, say)
    try {
      await commands.createCluster({ ...demo, hasInsights: wantsInsights() })
    } catch (error) {
      problems.push(messageOf(error))
    }
  }
  problems.push(...(await commands.waitForInstances()))
  if (region.state !== 'running') return problems
  for (const problem of problems) tell(problem)
  print(connectionText(await buildStatus(region)))
  print('Ctrl-C stops it; the data is kept.')
  setTimeout(() => void region.prepareApi(), PREPARE_API_AFTER_MS).unref()
  return problems
}
