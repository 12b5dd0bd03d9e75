/** Tests the parameters of an instance in a trial engine with an empty database, and with the same version and memory. */

import { join } from 'node:path'
import { below, listNames } from '../../../system/files/confined-files.ts'
import type { EngineInstance } from '../../interface/database-engine.ts'
import { engineSettings } from '../defaults/settings.ts'
import { readControlFile } from '../files/data-directory.ts'
import { FORCE_SSL } from '../parameters/force-ssl.ts'
import { engineParameters } from '../parameters/parameter-catalog.ts'
import { withNeedsOfData } from '../parameters/primary-settings.ts'
import type { ServerOptions } from '../process/postgres-server.ts'
import { removeTrial, withTrialStarts } from './trial-start.ts'
import { TriedParameters } from './tried-parameters.ts'

const MIB = 1 << 20
const RESULTS_FILE = 'tried-parameters.json'
/** Short, because the path of a socket in it has a limit, which the instance's own socket may have reached. */
const TRIAL_FOLDER = 't'

export async function openTriedParameters(
  { name, paths, address, memoryBytes, minMemoryBytes, credentials, authorityCertificate, volume }: EngineInstance,
  { binaries, dataDirectory, account, cgroup, home }: ServerOptions,
  onError: (error: unknown) => void,
): Promise<TriedParameters> {
  const { version } = binaries
  const trialFolder = join(paths.instance, TRIAL_FOLDER)
  // A trial may have been interrupted.
  await removeTrial(trialFolder)
  const serverless = minMemoryBytes === undefined ? undefined : { minBytes: minMemoryBytes, bytes: minMemoryBytes }
  const defaults = engineSettings({ major: version.major, memoryBytes, serverless })
  let risky: ReadonlySet<string> | undefined
  /** Valid numbers and choices cannot prevent a start, unless PostgreSQL only reads them at the start. */
  const findRisky = async (): Promise<ReadonlySet<string>> => {
    const all = (await engineParameters(binaries)).filter(
      ({ context, type }) => context === 'postmaster' || type === 'string',
    )
    return new Set(all.map((each) => each.name.toLowerCase()))
  }
  return TriedParameters.open({
    path: join(paths.instance, RESULTS_FILE),
    engine: `${version.name}, ${memoryBytes / MIB} MiB`,
    defaults: Object.fromEntries(defaults.map((each) => [each.name, each.value])),
    mayPreventStart: async (parameter) => {
      if (parameter === FORCE_SSL) return false
      risky ??= await findRisky()
      return risky.has(parameter.toLowerCase())
    },
    withStarts: (use) =>
      withTrialStarts(
        { binaries, account, cgroup, home, folder: trialFolder },
        {
          name: `${name}-try`,
          address: '',
          port: address.port,
          memoryBytes,
          serverless,
          parameters: {},
          certificate: credentials,
          authorityCertificate,
          volume,
          tlsOnly: true,
        },
        use,
      ),
    withNeeds: async (parameters) => {
      const slots = await listNames(below(dataDirectory, 'pg_replslot'))
      return withNeedsOfData(parameters, await readControlFile(dataDirectory), slots.length)
    },
    onError: onError,
  })
}
