/** What the chaos test needs of a database engine. */
import type { RegionHome } from '../region/region-home.ts'

/** How a client reaches an endpoint. */
export interface EndpointLogin {
  readonly host: string
  readonly port: number
  readonly password: string
  readonly ca: string
  readonly serverName: string
  readonly connectMsMax: number
  /** The timeout of each statement. */
  readonly answerMsMax: number
}

export interface Payment {
  readonly debtor: number
  readonly creditor: number
  readonly amount: number
}

/** What one query saw: one snapshot. */
export interface SeenState {
  readonly isReader: boolean
  /** The sum of all accounts. */
  readonly balance: number
  /** For each of the latest authors: its number, its last entry, and its number of entries. */
  readonly authors: readonly (readonly number[])[]
  readonly lists: ReadonlyMap<number, readonly number[]>
}

/** A connection of an application, through an endpoint. */
export interface ChaosClient {
  begin(isolation?: 'serializable'): Promise<void>
  /** @returns whether the transaction was committed */
  commit(): Promise<boolean>
  rollback(): Promise<void>
  addEntry(author: number, entry: number, payment?: Payment): Promise<void>
  changeBalance(account: number, amount: number): Promise<void>
  readList(key: number): Promise<readonly number[]>
  appendToList(key: number, value: number): Promise<void>
  /** @param authors the number of the latest authors @param lists the number of the latest lists of each kind */
  see(authors: number, lists: number): Promise<SeenState>
  /** Closes the socket without a message to the server, which may not respond. */
  drop(): void
}

export type Rows = readonly Readonly<Record<string, unknown>>[]
/** Runs a statement as the administrator. */
export type AdministratorQuery = (statement: string) => Promise<Rows>

export interface ChaosDatabase {
  readonly upArguments: readonly string[]
  /** Events that the engine does not have. */
  readonly omittedEvents: readonly string[]
  /** Statements that create the tables. @param accounts their number, each with the balance */
  schema(accounts: number, balance: number): readonly string[]
  /** Acknowledges commits before they are durable. undefined: the engine cannot. */
  readonly loseCommits?: readonly string[]

  connect(login: EndpointLogin): Promise<ChaosClient>
  /**
   * Whether the server reported that a statement failed, and keeps the connection. After any other error the outcome is
   * unknown: the server may have executed the statement, or may still do so.
   */
  isRefusal(error: unknown): boolean
  /** The instance is no longer the writer, or not yet. */
  isReadOnly(error: unknown): boolean

  /** @param instance its name */
  asAdministrator<T>(home: RegionHome, instance: string, use: (query: AdministratorQuery) => Promise<T>): Promise<T>
  /** An expression. */
  readonly isReader: string
  /** The tables of lists. */
  readonly listTables: readonly string[]
  /** The items of a list, from a row of either table; empty without a row. */
  itemsOf(items: unknown): readonly number[]
  /** Checks all tables and indexes of an instance. @returns the problems */
  checkTables(query: AdministratorQuery, home: RegionHome): Promise<readonly string[]>
}
