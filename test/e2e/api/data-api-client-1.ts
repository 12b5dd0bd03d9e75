/** Loads version 1 of `data-api-client`. It is written for version 2 of AWS's SDK, which it gets as a thin layer over version 3. */
import { createRequire, registerHooks } from 'node:module'
import type { DataApiCluster } from '../../support/api/data-api.ts'

interface Transaction {
  query(sql: string, parameters?: object): Transaction
  commit(): Promise<unknown>
}

export interface DataApiClient {
  query(sql: string, parameters?: object): Promise<{ readonly records?: readonly object[] }>
  transaction(): Transaction
}

const OPERATIONS = [
  'executeStatement',
  'batchExecuteStatement',
  'beginTransaction',
  'commitTransaction',
  'rollbackTransaction',
] as const

export function dataApiClient({ client, target }: DataApiCluster, options: object): DataApiClient {
  // The client imports the SDK also when it is given one.
  const hooks = registerHooks({
    resolve: (specifier, context, next) => next(specifier === 'aws-sdk' ? 'node:util' : specifier, context),
  })
  const calls: Record<(typeof OPERATIONS)[number], (input: never) => unknown> = client
  class RDSDataService {
    constructor() {
      for (const name of OPERATIONS)
        Object.assign(this, { [name]: (input: never) => ({ promise: () => calls[name](input) }) })
    }
  }
  try {
    return createRequire(import.meta.url)('data-api-client')({ ...target, ...options, AWS: { RDSDataService } })
  } finally {
    hooks.deregister()
  }
}
