/** A loss is a case in which the result of a dump may differ from the dumped server. Pure. */
import { EngineError } from '../../../interface/engine-error.ts'
import type { Dump, Finding } from '../../../interface/migration.ts'
import { type FindingList, problem } from '../catalog/findings.ts'

export const FROM_SERVER = 'import from the running server'

export type Losses = Pick<FindingList, 'add'>

export const asProblem = ({ text, remedy }: Finding): Finding =>
  problem(text, `${remedy === undefined ? '' : `${remedy}, or `}accept that with --allow-inexact`)

/** Returns a list that refuses each loss, unless the user has accepted them as notes. */
export const lossesOf = ({ allowsInexact }: Dump, findings: FindingList): Losses =>
  allowsInexact
    ? findings
    : {
        add(loss, name) {
          throw new EngineError('BadParameter', `${loss.text}: ${name}; ${asProblem(loss).remedy}`)
        },
      }
