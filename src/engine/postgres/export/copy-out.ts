/** `COPY ... TO STDOUT` over a connection of `pg`, whose own queries ignore the data. */
import type pg from 'pg'
import { RowChunks } from '../../tables/row-chunks.ts'

interface CopyConnection {
  readonly stream: { pause(): void; resume(): void }
  query(statement: string): void
}

/** The methods that `pg` calls on the query of a client. PostgreSQL sends each row in a message of its own. */
class CopyOut {
  readonly #statement: string
  readonly rows: RowChunks

  constructor(statement: string, stream: CopyConnection['stream']) {
    this.#statement = statement
    this.rows = new RowChunks(stream)
  }

  submit(connection: CopyConnection): void {
    connection.query(this.#statement)
  }
  handleCopyData({ chunk }: { readonly chunk: Buffer }): void {
    this.rows.push(chunk)
  }
  handleError(error: Error): void {
    this.rows.fail(error)
  }
  handleReadyForQuery(): void {
    this.rows.end()
  }
  handleCommandComplete(): void {}
  handleRowDescription(): void {}
  handleDataRow(): void {}
}

/** @param stream the client's socket */
export function copyOut(client: pg.Client, stream: CopyConnection['stream'], statement: string): RowChunks {
  const copy = new CopyOut(statement, stream)
  client.query(copy as unknown as pg.Submittable)
  return copy.rows
}
