/** Tests of MySQL install the server from packages of the distribution, once for all tests. */

import { engineNamed } from '../../../src/engine/engines.ts'
import { installProblem } from './install-problem.ts'
import { engineHome } from './postgres-instance.ts'

const mysql = engineNamed('mysql')

/** @returns why tests of MySQL are skipped, which is also printed; undefined when it is installed */
export async function mysqlProblem(): Promise<string | undefined> {
  try {
    await mysql.programs.install(engineHome, mysql.versions.select().name)
    return undefined
  } catch (error) {
    const problem = `SKIPPED, since MySQL cannot be installed: ${installProblem(error)}`
    console.log(problem)
    return problem
  }
}
