/**
 * Serves the image of a disk through FUSE, in a process of its own: it must never access the file system on that disk,
 * since it would wait for itself.
 *
 *   node test/support/faults/disk-server.ts MOUNT RECORDING BYTES record    records all writes and flushes
 *   node test/support/faults/disk-server.ts MOUNT RECORDING BYTES replay    serves the disk after a power cut
 *
 * The parent sends `{"index","seed"}` of a power cut, and receives `{"ready"}` when the disk is in that state. The
 * server ends on SIGTERM and with its parent.
 */
import { join } from 'node:path'
import { mountFiles } from '../../../src/fuse/fuse-mount.ts'
import { DiskImage } from './disk-image.ts'
import { DiskRecording, monotonicMs, SectorFile } from './disk-recording.ts'

const [mountPoint = '', folder = '', size = '', mode = ''] = process.argv.slice(2)
const bytes = Number(size)
const data = DiskRecording.dataPath(folder)

function recordedImage(): DiskImage {
  const recording = new DiskRecording()
  process.once('exit', () => recording.save(folder))
  return new DiskImage(bytes, new SectorFile(data, 'w+'), undefined, {
    written: (sector, sectors, source) => recording.add({ atMs: monotonicMs(), sector, sectors, source }),
    flushed: () => recording.add({ atMs: monotonicMs(), sector: 0, sectors: 0, source: 0 }),
  })
}

function replayedImage(): DiskImage {
  const recording = DiskRecording.open(folder)
  const since = (): SectorFile => new SectorFile(join(folder, 'since'), 'w+')
  const image = new DiskImage(bytes, since(), new SectorFile(data, 'r'))
  process.on('message', ({ index, seed }: { index: number; seed: number }) => {
    image.restart(since())
    recording.cut(index, seed, image.map)
    process.send?.({ ready: true })
  })
  return image
}

const image = mode === 'record' ? recordedImage() : replayedImage()
const mount = await mountFiles(mountPoint, image, { onFailure: (what, error) => console.error(`${what}:`, error) })
const stop = (): void => void mount.unmount({ releaseMsMax: 5000 })
process.on('SIGTERM', stop)
process.once('disconnect', stop)
process.send?.({ ready: true })
await mount.ended
process.exit(0)
