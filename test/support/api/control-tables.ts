/** The AWS services and their tables, for tests of the layers that must not import the API. */
import type { DatabaseSync } from 'node:sqlite'
import { AWS_SERVICES } from '../../../src/api/aws-services.ts'
import { createResourceTables } from '../../../src/control/database/resource-tables.ts'

export { AWS_SERVICES }

export const createControlTables = (database: DatabaseSync): void => createResourceTables(database, AWS_SERVICES)
