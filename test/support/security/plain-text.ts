/** Searches a home, or the folder of an instance, for text that the disk contains without encryption. */
import { spawnSync } from 'node:child_process'
import { readdirSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'

/** Volumes, which storage nodes encrypt; programs; and mounts, which show what is stored elsewhere. */
const EXCLUDED = ['zones', 'engines', 'mount', 'temporary']

/** Files of any process that were deleted and are still open, such as scratch files. */
function deletedFiles(folder: string): string[] {
  const paths = new Set<string>()
  const found: string[] = []
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    try {
      for (const fd of readdirSync(`/proc/${pid}/fd`)) {
        const path = `/proc/${pid}/fd/${fd}`
        const target = readlinkSync(path)
        if (!target.startsWith(`${folder}/`) || !target.endsWith(' (deleted)')) continue
        if (EXCLUDED.some((name) => target.includes(`/${name}/`)) || paths.has(target)) continue
        paths.add(target)
        found.push(path)
      }
    } catch {
      // The process has ended, or the file was closed.
    }
  }
  return found
}

/** @returns paths of files that contain the text */
function filesWith(text: string, paths: readonly string[], excluded: readonly string[] = []): string[] {
  const options = ['-rlaF', '-D', 'skip', ...excluded.map((name) => `--exclude-dir=${name}`)]
  const { stdout } = spawnSync('grep', [...options, '-e', text, '--', ...paths], { encoding: 'utf8' })
  return stdout.split('\n').filter((path) => path !== '')
}

/**
 * @returns the deleted files that were searched, which must not be empty, and the files that contain the text. Logs of engines show
 * statements, so the text must not be in one that is logged
 */
export function findPlainText(text: string, folder: string): { readonly searched: number; readonly found: string[] } {
  const deleted = deletedFiles(folder)
  return { searched: deleted.length, found: filesWith(text, [folder, ...deleted], EXCLUDED) }
}

/**
 * The temporary files of an instance as its engine sees them, after the kernel has sent their content to the disk. They show that there
 * is something to find.
 */
export function temporaryFilesWith(text: string, instance: string): string[] {
  const folder = join(instance, 'temporary')
  spawnSync('sync', ['--file-system', folder])
  return filesWith(text, [folder])
}
