/** The option `--engine`. It has a file of its own, because it loads the descriptions of all engines. */
import { DEFAULT_ENGINE, ENGINES } from '../../engine/engines.ts'
import { choiceText } from '../usage/suggestion.ts'

const NAMES = ENGINES.map(({ shortName }) => shortName)

/** @param subject what the engine is chosen for */
export const engineOption = (subject: string) => ({
  value: 'ENGINE',
  text: `the engine of ${subject}: ${choiceText(NAMES.map((name) => `\`${name}\``))}`,
  default: DEFAULT_ENGINE.shortName,
  completes: NAMES,
})
