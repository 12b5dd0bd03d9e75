import { DEFAULT_ENGINE, ENGINES } from '../../engine/engines.ts'
import type { EngineKind } from '../../engine/interface/engine.ts'
import type { CommandDefinition } from '../usage/definition.ts'
import { AT, CLUSTER_NAME } from './shared-arguments.ts'

export const CLIENT_PROGRAMS = ENGINES.flatMap((engine) =>
  [engine.client.name, ...engine.client.relatedPrograms].map((program) => ({ engine, program })),
)

export function defineClient(engine: EngineKind, program: string) {
  const cluster = engine === DEFAULT_ENGINE ? 'demo' : 'shop'
  return {
    summary: `run ${program} as the master user of a ${engine.productName} cluster`,
    arguments: [CLUSTER_NAME],
    // No client program has an option of this name.
    options: AT,
    passesOn: `go to \`${program}\`, \`--help\` included`,
    examples: [`${program} ${cluster} --help`, `${program} ${cluster} --at "10 minutes ago"`],
    page: 'use/earlier-data.md#point-in-time-queries',
  } as const satisfies CommandDefinition
}
