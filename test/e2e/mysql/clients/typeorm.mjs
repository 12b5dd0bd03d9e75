import 'reflect-metadata'
import assert from 'node:assert/strict'
import { DataSource, EntitySchema } from 'typeorm'
import { connection, ssl } from './connection.mjs'

const Customer = new EntitySchema({
  name: 'customer',
  columns: { id: { type: Number, primary: true, generated: true }, name: { type: String, unique: true } },
  relations: { orders: { type: 'one-to-many', target: 'order', inverseSide: 'customer', cascade: true } },
})
const Order = new EntitySchema({
  name: 'order',
  columns: {
    id: { type: Number, primary: true, generated: true },
    price: { type: 'decimal', precision: 10, scale: 2 },
    at: { type: 'datetime', createDate: true },
  },
  relations: { customer: { type: 'many-to-one', target: 'customer', inverseSide: 'orders' } },
})
const { user: username, ...rest } = connection
const options = { ...rest, username, type: 'mysql', ssl, entities: [Customer, Order] }
const source = await new DataSource({ ...options, synchronize: true, dropSchema: true }).initialize()
await source.transaction((manager) => manager.save('customer', { name: 'a', orders: [{ price: '9.99' }] }))
const [found] = await source.getRepository('customer').find({ relations: { orders: true } })
assert.equal(found.orders[0].price, '9.99')
await assert.rejects(source.getRepository('customer').insert({ name: 'a' }), { code: 'ER_DUP_ENTRY' })
const { upQueries } = await source.driver.createSchemaBuilder().log()
assert.deepEqual(upQueries, [], 'the schema is read back as it was written')
await source.destroy()
