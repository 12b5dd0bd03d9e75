import assert from 'node:assert/strict'
import { eq, sql } from 'drizzle-orm'
import { decimal, int, json, mysqlTable, varchar } from 'drizzle-orm/mysql-core'
import { drizzle } from 'drizzle-orm/mysql2'
import mysql from 'mysql2/promise'
import { connection, ssl } from './connection.mjs'

const pool = mysql.createPool({ ...connection, ssl })
const db = drizzle({ client: pool })
const orders = mysqlTable('drizzle_orders', {
  id: int().autoincrement().primaryKey(),
  name: varchar({ length: 50 }).notNull(),
  price: decimal({ precision: 10, scale: 2 }),
  data: json(),
})
await db.execute(sql`DROP TABLE IF EXISTS drizzle_orders`)
await db.execute(
  sql`CREATE TABLE drizzle_orders (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50) NOT NULL UNIQUE, price DECIMAL(10, 2), data JSON)`,
)
const [{ id }] = await db
  .insert(orders)
  .values({ name: 'a', price: '9.99', data: { a: 1 } })
  .$returningId()
await db
  .insert(orders)
  .values({ name: 'a', price: '1' })
  .onDuplicateKeyUpdate({ set: { price: '5.00' } })
await assert.rejects(
  db.transaction(async (transaction) => {
    await transaction.delete(orders)
    transaction.rollback()
  }),
)
assert.deepEqual(await db.select().from(orders).where(eq(orders.id, id)), [
  { id, name: 'a', price: '5.00', data: { a: 1 } },
])
await pool.end()
