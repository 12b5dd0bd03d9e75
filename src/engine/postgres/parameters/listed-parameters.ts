import type { ParameterDefinitions } from '../../parameter-definition.ts'
import { readParameterList } from '../../parameter-lists.ts'
import type { Major } from '../versions.ts'
import type { EngineParameter } from './engine-parameter.ts'
import { withExtensionParameters } from './extension-parameters.ts'
import { parameterDefinitions } from './parameter-definitions.ts'
import { expectedPreloadLibraries } from './preload-libraries.ts'

/** `EngineKind.listedParameters` */
export async function listedParameters(major: Major): Promise<ParameterDefinitions | undefined> {
  const listed = await readParameterList<EngineParameter>(`postgres-${major}`)
  return listed && parameterDefinitions(major, withExtensionParameters(listed, major), expectedPreloadLibraries(major))
}
