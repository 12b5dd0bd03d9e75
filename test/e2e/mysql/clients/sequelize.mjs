import assert from 'node:assert/strict'
import { DataTypes, Sequelize, UniqueConstraintError } from 'sequelize'
import { connection, ssl } from './connection.mjs'

const { user, password, database, host, port } = connection
const sequelize = new Sequelize(database, user, password, {
  ...{ host, port, dialect: 'mysql', logging: false, dialectOptions: { ssl } },
})
const Customer = sequelize.define('Customer', { name: { type: DataTypes.STRING, unique: true } })
const Order = sequelize.define('Order', { price: DataTypes.DECIMAL(10, 2), data: DataTypes.JSON })
Customer.hasMany(Order)
Order.belongsTo(Customer)
await sequelize.sync({ force: true })
await sequelize.sync({ alter: true })
await sequelize.transaction(async (transaction) => {
  const customer = await Customer.create({ name: 'a' }, { transaction })
  await customer.createOrder({ price: '9.99', data: { a: 1 } }, { transaction })
})
const found = await Customer.findOne({ where: { name: 'a' }, include: Order })
assert.deepEqual([found.Orders[0].price, found.Orders[0].data], ['9.99', { a: 1 }])
await assert.rejects(Customer.create({ name: 'a' }), UniqueConstraintError)
await sequelize.close()
