/** The account that a resource belongs to. */
import type { DatabaseSync } from 'node:sqlite'
import { AccountDatabase } from '../database/account-database.ts'
import type { ArnScope } from '../names/arn.ts'

/** A record of the region that belongs to one account. */
export interface Owned {
  /** The id of a member account; missing for the region's first account. */
  readonly account?: string | undefined
}

/** An account, with its rows in the control plane's database. */
export interface Owner extends ArnScope {
  readonly database: AccountDatabase
}

/** @param scope the region's name and first account @param database the region's */
export const ownerOf = ({ region, account }: ArnScope, database: DatabaseSync, { account: member }: Owned): Owner => ({
  region,
  account: member ?? account,
  database: new AccountDatabase(database, member ?? account),
})

/** Returns the owner's field for a new record. */
export const ownedBy = (member: string | undefined): Owned => (member === undefined ? {} : { account: member })
