/**
 * Prisma without its engine for migrations, which is not in the package and would be downloaded: the queries do not need it. The
 * tables are created as `prisma migrate` would.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { checkServerIdentity } from 'node:tls'
import { PrismaMariaDb } from '@prisma/adapter-mariadb'
import mysql from 'mysql2/promise'
import { connection, ssl } from './connection.mjs'

const SCHEMA = `
generator client {
  provider = "prisma-client-js"
}
datasource db {
  provider = "mysql"
}
model Reader {
  id    Int    @id @default(autoincrement())
  email String @unique
  loans Loan[]
}
model Loan {
  id       Int      @id @default(autoincrement())
  title    String
  price    Decimal  @db.Decimal(10, 2)
  at       DateTime @default(now())
  details  Json?
  readerId Int
  reader   Reader   @relation(fields: [readerId], references: [id], onDelete: Cascade)
}
`
const TABLES = [
  'DROP TABLE IF EXISTS `Loan`, `Reader`',
  'CREATE TABLE `Reader` (`id` INTEGER NOT NULL AUTO_INCREMENT, `email` VARCHAR(191) NOT NULL, UNIQUE INDEX (`email`), PRIMARY KEY (`id`))',
  `CREATE TABLE \`Loan\` (\`id\` INTEGER NOT NULL AUTO_INCREMENT, \`title\` VARCHAR(191) NOT NULL, \`price\` DECIMAL(10, 2) NOT NULL,
    \`at\` DATETIME(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3), \`details\` JSON NULL, \`readerId\` INTEGER NOT NULL, PRIMARY KEY (\`id\`),
    FOREIGN KEY (\`readerId\`) REFERENCES \`Reader\` (\`id\`) ON DELETE CASCADE)`,
]

writeFileSync('schema.prisma', SCHEMA)
execFileSync(process.execPath, ['node_modules/prisma/build/index.js', 'generate', '--schema', 'schema.prisma'], {
  env: { ...process.env, CHECKPOINT_DISABLE: '1' },
})
const session = await mysql.createConnection({ ...connection, ssl })
for (const statement of TABLES) await session.query(statement)
await session.end()

const { PrismaClient } = await import('@prisma/client')
// For an address instead of a name, the driver would look for `localhost` in the certificate.
const verified = { ...ssl, checkServerIdentity: (_, certificate) => checkServerIdentity(connection.host, certificate) }
const prisma = new PrismaClient({ adapter: new PrismaMariaDb({ ...connection, ssl: verified, connectionLimit: 4 }) })
const reader = await prisma.reader.create({
  data: {
    email: 'a@example.com',
    loans: { create: [{ title: 'Käse 🧀', price: '9.99', details: { pages: [1, 2] } }] },
  },
  include: { loans: true },
})
assert.equal(reader.loans[0].price.toFixed(2), '9.99')
assert.deepEqual(reader.loans[0].details, { pages: [1, 2] })
await assert.rejects(prisma.reader.create({ data: { email: 'a@example.com' } }), { code: 'P2002' })
await assert.rejects(
  prisma.$transaction(async (transaction) => {
    await transaction.loan.deleteMany()
    throw new Error('rolled back')
  }),
  /rolled back/,
)
assert.equal(await prisma.loan.count({ where: { reader: { email: { startsWith: 'a' } } } }), 1)
await prisma.reader.delete({ where: { id: reader.id } })
assert.equal(await prisma.loan.count(), 0)
await prisma.$disconnect()
