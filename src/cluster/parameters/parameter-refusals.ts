/** Parameters that the engine of an instance refused, under the names that they have in parameter groups. */
import { engineNamed } from '../../engine/engines.ts'
import type { RefusedParameter } from '../../engine/interface/parameter-definition.ts'

/** @param engine `EngineKind.name` @param setting the engine's name of it */
export const groupParameterName = (engine: string, setting: string): string =>
  engineNamed(engine).parameters.auroraNameOf(setting) ?? setting

/** @returns `work_mem = 1 (reason); ...` */
export const refusalsText = (engine: string, refused: readonly RefusedParameter[]): string =>
  refused
    .map(({ name, value, reason }) => {
      const parameter = groupParameterName(engine, name)
      // The value is the engine's, not the one that the user gave to Aurora's parameter.
      return parameter === name ? `${name} = ${value} (${reason})` : `${parameter} (${reason})`
    })
    .join('; ')

export const sameRefusals = (a: readonly RefusedParameter[], b: readonly RefusedParameter[]): boolean =>
  a.length === b.length && a.every(({ name, value }, i) => name === b[i]?.name && value === b[i]?.value)
