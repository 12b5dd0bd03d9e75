/**
 * Imports physical backups: a temporary server opens a copy, and is the source of an ordinary import. Foreign files thus never reach
 * a cluster, and neither do superusers, their objects, or indexes in the order of another C library.
 */
import { engineAccount } from '../../../system/process/account.ts'
import type { Finding, Importer, SourceServer } from '../../interface/migration.ts'
import { BackupRefusal } from './backup-refusal.ts'
import { type CopyOptions, PrivateCopy } from './private-copy.ts'

export interface TemporaryServer {
  readonly source: SourceServer
  /** Notes on what the backup lacks. */
  readonly findings: readonly Finding[]
}

export interface PhysicalFormat {
  /** `PostgreSQL backup` */
  readonly name: string
  /** The parameters that follow from the data. The others of a temporary server say nothing about the original. */
  readonly dataParameters: readonly string[]
  /** Matches the notes that only concern the temporary server: its locks and its settings. */
  readonly serverNotes: RegExp
  recognizes(path: string, home: string): Promise<boolean>
  /** Fills the copy, and runs a server on it during `use`. @throws BackupRefusal */
  serve<T>(path: string, copy: PrivateCopy, use: (server: TemporaryServer) => Promise<T>): Promise<T>
}

const CONFIGURATION_NOTE: Finding = {
  is: 'note',
  text: "the server's configuration files are not imported",
  remedy: "set the time zone, and other parameters that the application needs, in the cluster's parameter group",
}

/** Extends an importer, whose `inspectDump` and `load` then accept physical backups too. */
export function withPhysicalBackups(importer: Importer, format: PhysicalFormat): Importer {
  return {
    ...importer,

    async inspectDump(dump, options) {
      const { home } = options
      if (!(await format.recognizes(dump.path, home))) return importer.inspectDump(dump, options)
      const inspect = async ({ source, findings }: TemporaryServer) => {
        const found = await importer.inspect(source, { ...options, follows: false })
        const parameters = Object.entries(found.parameters).filter(([name]) => format.dataParameters.includes(name))
        const kept = found.findings.filter(({ is, text }) => is === 'problem' || !format.serverNotes.test(text))
        return {
          ...found,
          description: format.name,
          parameters: Object.fromEntries(parameters),
          findings: [...kept, ...findings, CONFIGURATION_NOTE],
        }
      }
      const own: CopyOptions = { home, account: engineAccount(), signal: new AbortController().signal, onProgress() {} }
      try {
        return await PrivateCopy.with(own, (copy) => format.serve(dump.path, copy, inspect))
      } catch (error) {
        if (!(error instanceof BackupRefusal)) throw error
        return { description: format.name, version: '', parameters: {}, bytes: 0, findings: [error.finding] }
      }
    },

    async load(target, dump, options, context) {
      const { home, account } = target
      if (!(await format.recognizes(dump.path, home))) return importer.load(target, dump, options, context)
      const notes = await PrivateCopy.with({ ...context, home, account }, (copy) =>
        format.serve(dump.path, copy, ({ source }) =>
          importer.copy(
            target,
            { id: 'backup', source, isManaged: false },
            { ...options, follows: false },
            copy.options,
          ),
        ),
      )
      return notes.filter(({ text }) => !format.serverNotes.test(text))
    },
  }
}
