import type { Importer } from '../../../interface/migration.ts'
import { inspectDump } from '../dump/dump-check.ts'
import { loadDump } from '../dump/dump-load.ts'
import { copyServer } from './server-copy.ts'
import { inspectServer } from './source-check.ts'

export const MYSQL_IMPORTER: Importer = { inspect: inspectServer, inspectDump, copy: copyServer, load: loadDump }
