/** PostgreSQL's logical import (docs/reference/postgresql-imports.md). */
import type { Importer } from '../../../interface/migration.ts'
import { checkLoaded } from './dump/check-loaded.ts'
import { inspectDump, loadDump } from './dump/import-dump.ts'
import { copySource } from './source/copy-source.ts'
import { inspectSource } from './source/inspect-source.ts'
import { fillCluster } from './target/fill-cluster.ts'

export const POSTGRES_IMPORTER: Importer = {
  inspect: inspectSource,
  inspectDump,
  copy: (server, channel, { follows, jobs }, context) =>
    fillCluster(server, jobs, context, (target) => copySource(target, channel, follows)),
  load: (server, dump, { jobs }, context) =>
    fillCluster(server, jobs, context, async (target) => {
      await loadDump(target, dump)
      return () => checkLoaded(target)
    }),
}
