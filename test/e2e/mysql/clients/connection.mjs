/** How the clients connect: as applications do, with a verified certificate. */
import { readFileSync } from 'node:fs'

const { MYSQL_HOST: host, MYSQL_TCP_PORT: port, MYSQL_USER: user, MYSQL_PASSWORD: password, MYSQL_CA: ca } = process.env

export const connection = { host, port: Number(port), user, password, database: 'clients' }
export const ssl = { ca: readFileSync(ca, 'utf8') }
