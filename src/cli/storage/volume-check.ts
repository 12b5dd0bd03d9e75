/** `borealis volume check`: compares all copies of a volume, and checks its file system. */
import { setTimeout as pause } from 'node:timers/promises'
import { viewDevice } from '../../filesystem/devices/volume-devices.ts'
import { type Examination, FileSystem } from '../../filesystem/file-system.ts'
import { FsError } from '../../filesystem/interface/fs-error.ts'
import type { Home } from '../../host/home/home.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { type CheckReport, checkVolume } from '../../volume/reading/volume-check.ts'
import { RegistryFile } from '../../volume/registry/real-registry-file.ts'
import { type Fleet, openFleet } from '../../volume/tcp-fleet.ts'
import { findVolume } from '../client/find-volume.ts'

/** The limit for each kind of problem. */
const PROBLEMS_SHOWN_MAX = 20
/** Copies on nodes that are still starting are compared, too. */
const START_MS_MAX = 10_000
const POLL_MS = 100

function firstProblems(problems: readonly string[]): string[] {
  const lines = problems.slice(0, PROBLEMS_SHOWN_MAX)
  return problems.length > lines.length ? [...lines, `and ${problems.length - lines.length} more`] : lines
}

const filesText = ({ files, problems }: Examination): string[] => [
  ...firstProblems(problems),
  `${files} files: ${problems.length} problems`,
]

function copiesText({ blocks, copies, differences, missing, readPoint }: CheckReport): string[] {
  const different = differences.map(({ block, copies: held }) => {
    const texts = held.map(({ node, digest }) =>
      digest === undefined ? `${node} zeros` : `${node} version ${digest.lsn} checksum ${digest.crc.toString(16)}`,
    )
    return `block ${block}: ${texts.join(', ')}`
  })
  return [
    ...firstProblems(different),
    ...missing.map(({ node, group, error }) => `group ${group} of ${node} was not compared: ${error.message}`),
    `${blocks} blocks in ${copies === 1 ? 'one copy' : `${copies} copies`} at LSN ${readPoint}: ${differences.length} differences`,
  ]
}

/**
 * Checks the newest version while the writer continues. This is quick, because metadata is a small part of a volume.
 * @returns undefined when the volume has no file system yet
 */
async function examineFiles({ volumes }: Fleet, volume: VolumeId): Promise<Examination | undefined> {
  const view = await volumes.view(volume)
  try {
    return await FileSystem.examine(viewDevice(view))
  } catch (error) {
    if (!(error instanceof FsError)) throw error
    return error.code === 'EINVAL' ? undefined : { files: 0, problems: [error.message] }
  } finally {
    await view.close()
  }
}

/** @throws UserError when the region is not running */
async function waitForStorage(home: Home): Promise<void> {
  const endMs = performance.now() + START_MS_MAX
  const isStarting = async (): Promise<boolean> =>
    (await ask(home, 'status', {})).storageNodes.some(({ state }) => state === 'starting')
  while ((await isStarting()) && performance.now() < endMs) await pause(POLL_MS)
}

/** @returns 0 when all copies were compared and are identical, and the file system has no problems */
export async function checkCluster(home: Home, name: string, print: (line: string) => void): Promise<number> {
  await waitForStorage(home)
  const registry = RegistryFile.open(home.registry)
  const fleet = openFleet(registry)
  try {
    const volume = await findVolume(home, name)
    const files = await examineFiles(fleet, volume)
    for (const line of files === undefined ? [] : filesText(files)) print(line)
    const copies = await checkVolume(fleet.dependencies, volume)
    for (const line of copiesText(copies)) print(line)
    const isGood = copies.differences.length === 0 && copies.missing.length === 0 && (files?.problems.length ?? 0) === 0
    return isGood ? 0 : 1
  } finally {
    fleet.close()
    registry.close()
  }
}
