/** `borealis failure-detection`: shows or changes the region's preset. */
import type { Home } from '../../host/home/home.ts'
import { PRESETS } from '../../instance/failure-detection/timeouts.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import type { definition } from '../definitions/failure-detection.ts'
import { print } from '../output/print.ts'
import { detectionText } from '../status/failure-detection-text.ts'
import type { Input } from '../usage/definition.ts'

export async function run(home: Home, { positionals: [given] }: Input<typeof definition>): Promise<void> {
  const preset = PRESETS.find((each) => each === given)
  if (given !== undefined && preset === undefined)
    throw new UsageError(`failure-detection ${JSON.stringify(given)}: the preset must be ${PRESETS.join(' or ')}`)
  const { failureDetection } = await ask(home, 'status', {})
  if (preset === undefined) return print(detectionText(failureDetection))
  if (failureDetection === undefined)
    throw new UserError(
      'failure detection cannot be changed now, as the region runs an older version of Borealis: upgrade all hosts',
    )
  await ask(home, 'changeFailureDetection', { preset }, print)
  print(detectionText({ preset, waitingFor: null }))
}
