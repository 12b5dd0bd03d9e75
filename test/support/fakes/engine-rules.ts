/** Rules of an imaginary engine: pages in `tables`, and a log in `log`. */
import type { FileRules } from '../../../src/engine/interface/file-rules.ts'

export const PAGE_BYTES = 8192

export const ENGINE_RULES: FileRules = {
  localFolders: [],
  ruleOf(path, type) {
    const isTable = path.startsWith('tables/') && type === 'file'
    return {
      pageBytes: isTable ? PAGE_BYTES : undefined,
      syncIsDurable: !path.startsWith('tables'),
      growthIsLimited: isTable,
    }
  },
  isDatabase: (names) => names.includes('complete'),
  mayGrow: () => false,
  readAheadOfRecovery: async () => {},
  copiedLog: undefined,
}
