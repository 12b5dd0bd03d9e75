import assert from 'node:assert/strict'
import knex from 'knex'
import { connection, ssl } from './connection.mjs'

const db = knex({ client: 'mysql2', connection: { ...connection, ssl }, pool: { min: 0, max: 4 } })
const migration = {
  up: (schema) =>
    schema.schema.createTable('knex_orders', (table) => {
      table.increments('id')
      table.string('name').notNullable().unique()
      table.json('data')
      table.timestamps(true, true)
    }),
  down: (schema) => schema.schema.dropTable('knex_orders'),
}
const migrationSource = {
  getMigrations: async () => ['001_orders'],
  getMigrationName: (name) => name,
  getMigration: async () => migration,
}
await db.migrate.latest({ migrationSource })
await db('knex_orders').insert([{ name: 'a', data: '{"n":1}' }, { name: 'b' }])
await db('knex_orders').insert({ name: 'a' }).onConflict('name').merge()
await assert.rejects(
  db.transaction(async (transaction) => {
    await transaction('knex_orders').where({ name: 'a' }).forUpdate().del()
    throw new Error('rolled back')
  }),
  /rolled back/,
)
assert.equal((await db('knex_orders').orderBy('name')).length, 2)
await db.migrate.rollback({ migrationSource }, true)
await db.destroy()
