/**
 * Background workers connect as soon as the server accepts writes, and keep the settings that they find then. So data that may
 * lack the settings of service roles (`service-settings.ts`) is first started without libraries and without clients. A file in the
 * data directory shows that it has them: the volume keeps the order of writes, so no copy has the file without the settings.
 */
import { below, readText } from '../../../system/files/confined-files.ts'
import { replaceOwned } from '../../../system/files/owned-files.ts'
import { listItems } from '../../interface/parameter-definition.ts'
import type { Configuration } from '../parameters/configuration.ts'
import { ensureServiceSettings, SERVICE_SETTINGS_TEXT } from '../roles/service-settings.ts'
import type { PostgresServer, ServerOptions } from './postgres-server.ts'

const SERVICE_SETTINGS_FILE = 'borealis.service-settings'

/** Libraries whose workers run statements as the superuser. */
const WITH_SUPERUSER_WORKERS = ['pg_cron', 'pglogical']
/** Includes the checkpoint after a recovery. */
const STOP_MS_MAX = 600_000

export async function hasUnprotectedWorkers({ parameters }: Configuration, dataDirectory: string): Promise<boolean> {
  const libraries = listItems(parameters.shared_preload_libraries ?? '')
  if (!libraries.some((name) => WITH_SUPERUSER_WORKERS.includes(name))) return false
  return (await readText(below(dataDirectory, SERVICE_SETTINGS_FILE)).catch(() => undefined)) !== SERVICE_SETTINGS_TEXT
}

/** Call this before each start of a writer. The server is stopped afterwards. */
export async function protectWorkers(
  server: PostgresServer,
  configuration: Configuration,
  { dataDirectory, account }: Pick<ServerOptions, 'dataDirectory' | 'account'>,
): Promise<void> {
  if (!(await hasUnprotectedWorkers(configuration, dataDirectory))) return
  const parameters = { ...configuration.parameters, shared_preload_libraries: '' }
  await server.start({ ...configuration, address: '', parameters }, ensureServiceSettings)
  await server.stop('fast', STOP_MS_MAX)
  await replaceOwned(below(dataDirectory, SERVICE_SETTINGS_FILE), SERVICE_SETTINGS_TEXT, account)
}
