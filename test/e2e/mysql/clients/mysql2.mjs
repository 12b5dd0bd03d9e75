import assert from 'node:assert/strict'
import mysql from 'mysql2/promise'
import { connection, ssl } from './connection.mjs'

const pool = mysql.createPool({ ...connection, ssl, connectionLimit: 4, supportBigNumbers: true })
await pool.query('DROP TABLE IF EXISTS plain')
await pool.query(
  'CREATE TABLE plain (id BIGINT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50) UNIQUE, price DECIMAL(10, 2), data JSON, at DATETIME(3))',
)
const at = new Date('2026-01-31T12:00:00.250Z')
const insert = 'INSERT INTO plain (name, price, data, at) VALUES (?, ?, ?, ?)'
const [{ insertId }] = await pool.execute(insert, ['käse 🧀', '12.50', { a: [1, 2] }, at])
const [rows] = await pool.execute('SELECT * FROM plain WHERE id = ?', [insertId])
assert.deepEqual(rows, [{ id: insertId, name: 'käse 🧀', price: '12.50', data: { a: [1, 2] }, at }])
await assert.rejects(pool.execute(insert, ['käse 🧀', '1', null, null]), { code: 'ER_DUP_ENTRY' })

const session = await pool.getConnection()
await session.beginTransaction()
await session.query('DELETE FROM plain')
await session.rollback()
session.release()
const results = await Promise.all(Array.from({ length: 20 }, () => pool.query('SELECT count(*) AS count FROM plain')))
for (const [[row]] of results) assert.equal(row.count, 1)
const [status] = await pool.query("SHOW STATUS LIKE 'Ssl_cipher'")
assert.notEqual(status[0].Value, '')
await pool.end()
