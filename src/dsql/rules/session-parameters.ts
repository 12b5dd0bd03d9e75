/** Checks the parameters that a client sets, at the start of its session or later. */
import type { VariableSetStmt } from 'libpg-query'
import { ISOLATION_LEVEL, isClientEncoding, isSessionParameter } from './dialect.ts'
import { notSupported } from './errors.ts'
import { optionOf, textOf } from './syntax-tree.ts'

/** @param value undefined: the default, or not known before the statement runs. @throws SqlStateError */
export function checkParameter(name: string, value: string | undefined): void {
  if (!isSessionParameter(name)) throw notSupported(`setting configuration parameter "${name}" not supported`)
  if (name.toLowerCase() === 'client_encoding' && value !== undefined && !isClientEncoding(value))
    throw notSupported(`client encoding "${value}" not supported`, { hint: 'Use UTF8.' })
}

/** @param modes of `BEGIN` or `SET TRANSACTION`. @throws SqlStateError */
export function checkIsolationLevel(modes: VariableSetStmt['args']): void {
  const level = textOf(optionOf(modes, 'transaction_isolation')?.arg)
  if (level !== undefined && level !== ISOLATION_LEVEL)
    throw notSupported(`Unsupported isolation level: ${level.toUpperCase()}`)
}

/** @throws SqlStateError */
export function checkSet({ kind, name = '', args }: VariableSetStmt): void {
  if (kind === 'VAR_RESET_ALL') return
  if (kind === 'VAR_SET_MULTI') checkIsolationLevel(args)
  checkParameter(name, textOf(args?.[0]))
}
