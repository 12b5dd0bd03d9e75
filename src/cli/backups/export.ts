/** `borealis export`: writes the tables of a cluster or a snapshot as Parquet files. */

import { isAbsolute } from 'node:path'
import type { RDS } from '@aws-sdk/client-rds'
import type { Home } from '../../host/home/home.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { UserError } from '../../system/user-error.ts'
import { findCluster, findSnapshot, waitForExport } from '../client/api-progress.ts'
import { withApi } from '../client/rds-api.ts'
import type { definition } from '../definitions/export.ts'
import { parseStore } from '../input/typed-values.ts'
import { nameWithTime } from '../output/backup-text.ts'
import { print } from '../output/print.ts'
import type { Input } from '../usage/definition.ts'

/** @param given a name, or an ARN, which is returned as it is @throws UserError */
async function findSource(rds: RDS, given: string): Promise<string> {
  if (given.startsWith('arn:')) return given
  const [cluster, snapshot] = await Promise.all([findCluster(rds, given), findSnapshot(rds, given)])
  const [first, second] = [cluster?.DBClusterArn, snapshot?.DBClusterSnapshotArn].filter((arn) => arn !== undefined)
  if (second !== undefined)
    throw new UserError(`a cluster and a snapshot are called ${given}: use ${first} or ${second}`)
  if (first === undefined) throw new UserError(`there is no cluster or snapshot ${given}`)
  return first
}

export async function run(home: Home, { values, positionals }: Input<typeof definition>): Promise<void> {
  const [source] = positionals
  const { to, only, name = nameWithTime(source.replace(/[^a-z0-9]+/gi, '-')) } = values
  const place = parseStore(to)
  return withApi(home, async (rds) => {
    const sourceArn = await findSource(rds, source)
    if (isAbsolute(place)) await ask(home, 'permitExport', { name, sourceArn, folder: place })
    const task = await rds.startExportTask({
      ExportTaskIdentifier: name,
      SourceArn: sourceArn,
      S3BucketName: place,
      ExportOnly: [...only],
      // AWS needs them.
      IamRoleArn: '',
      KmsKeyId: '',
    })
    const id = task.ExportTaskIdentifier ?? name
    if (values['no-wait']) return print(`export ${id} was started`)
    // Ctrl-C sends the signal twice: to this process, and through the one that has started it.
    process.on('SIGINT', () => void rds.cancelExportTask({ ExportTaskIdentifier: id }).catch(() => {}))
    const { WarningMessage: warning } = await waitForExport(rds, id)
    if (warning !== undefined) print(warning)
    print(`export ${id} is complete: ${place.split('?')[0]?.replace(/\/$/, '')}/${id}`)
  })
}
