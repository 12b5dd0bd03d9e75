import type { Finding } from '../../../interface/migration.ts'
import { type DumpOptions, readDumpHead } from '../../../migration/dump-file.ts'
import { problem } from '../catalog/findings.ts'
import { SYSTEM_DATABASES } from '../catalog/tables.ts'

/** Reaches beyond licence texts and long GTID sets. */
const HEAD_BYTES = 256 << 10

const BANNER = /^-- (?:MySQL dump|MariaDB dump|phpMyAdmin SQL Dump|Adminer \S+ (?:MySQL|MariaDB))/m
const OWN_SYNTAX =
  /^(?:\/\*M?!\d{5}|DELIMITER |USE \S+;|(?:CREATE|DROP|INSERT) [A-Z ]{1,40}`)|\) ?ENGINE ?= ?\w|\bAUTO_INCREMENT\b/im
const OTHER_FORMAT = /^PGDMP|^.{257}ustar|^(?:--\r?\n)?-- PostgreSQL database/s

/** The encoding in which a shell or an editor has saved a dump. Its text then is UTF-8 here, whatever it declares. */
type Conversion = 'UTF-16' | 'UTF-8'

export interface DumpHeader {
  readonly isMariadb: boolean
  /** The version of the dumped server, if the dump names it. */
  readonly version: string | undefined
  /** Whether a program has written it from a server. */
  readonly isGenerated: boolean
  /** Whether it is from `mysqldump --compact`, which omits the settings that its rows need. */
  readonly isCompact: boolean
  /** Whether the time zone of its timestamps is known. A compact dump has them in UTC. */
  readonly hasTimeZone: boolean
  /** The default of mysqldump before 8.0, if its dump does not name the character set of the rows. */
  readonly presumedCharacterSet: 'utf8' | undefined
  /** Whether the file's lines end with CRLF. */
  readonly hasCrlf: boolean
  /** Whether they end with CR alone, so that the first comment would never end. */
  readonly hasCr: boolean
  /** Whether a table without a database comes before any `USE`. */
  readonly needsDatabase: boolean
  readonly conversion?: Conversion | undefined
}

/** @param head as bytes (`latin1`) @returns undefined for other files */
export function parseHeader(head: string): DumpHeader | undefined {
  if (OTHER_FORMAT.test(head) || !(BANNER.test(head) || OWN_SYNTAX.test(head))) return undefined
  const [, version, suffix = ''] = /^-- Server version:?\s+(?:5\.5\.5-)?(\d+\.\d+\.\d+)(.*)/m.exec(head) ?? []
  const isMariadb = version === undefined ? /^\/\*M?!999999|^-- .*MariaDB/m.test(head) : /mariadb/i.test(suffix)
  const first = /^(?:USE\b|(CREATE TABLE(?: IF NOT EXISTS)?|INSERT INTO) (?!IF )(?:`[^`]{1,192}`|\w+)[\s(])/im.exec(
    head,
  )
  const hasPreamble = BANNER.test(head) || /^\/\*!40101 SET @OLD_SQL_MODE=/m.test(head)
  const isCompact = !hasPreamble && /^\/\*!40101 SET @saved_cs_client /m.test(head)
  const [preamble = ''] = head.split(/^CREATE TABLE /im, 1)
  const isBefore80 = !isMariadb && preamble.includes('/*!40101 SET character_set_client = utf8 */')
  return {
    isMariadb,
    version,
    isGenerated: hasPreamble || isCompact,
    isCompact,
    hasTimeZone: isCompact || /^(?:\/\*!40103 )?SET time_zone ?= ?['"]/im.test(preamble),
    presumedCharacterSet: isBefore80 && !/\bSET NAMES /i.test(preamble) ? 'utf8' : undefined,
    hasCrlf: head[head.indexOf('\n') - 1] === '\r',
    hasCr: head.includes('\r') && !head.includes('\n'),
    needsDatabase: first?.[1] !== undefined,
  }
}

/** @param database `Dump.database` */
export const checkDefaultDatabase = (database: string): Finding[] =>
  SYSTEM_DATABASES.includes(database.toLowerCase())
    ? [problem(`the dump names no database, and ${database} is a system schema`, 'choose another one with --database')]
    : []

export async function readHeader(path: string, options: DumpOptions): Promise<DumpHeader | undefined> {
  let conversion: Conversion | undefined
  const savedAs = (encoding: Conversion) => () => {
    conversion = encoding
  }
  const head = await readDumpHead(path, HEAD_BYTES, {
    ...options,
    onUtf16: savedAs('UTF-16'),
    onUtf8Mark: savedAs('UTF-8'),
  })
  const header = parseHeader(head.toString('latin1'))
  return header && { ...header, conversion }
}
