/** Replaces the ids that this region's accounts have in paired regions with their ids here, in policies and in requests. Pure. */
import type { AccountIds } from '../../records/regions/paired-regions.ts'
import type { AccessRequest } from './evaluation.ts'
import type { Policy, Selection, Statement } from './policy-document.ts'

/** @returns the id of the corresponding account of this region; any other id unchanged */
export type LocalId = (id: string) => string

const ID = /^\d{12}$/
const ID_IN_ARN = /(?<=:)\d{12}(?=:)/g
/** The condition keys whose values can be account ids. Twelve digits in a tag or an external id are only a text. */
const ACCOUNT_KEY = /^[\w-]+:\w*(?:account|sourceowner|userid)$/i

const localArn = (value: string, localId: LocalId): string => value.replace(ID_IN_ARN, (id) => localId(id))

/** @param value an account id or an ARN */
export const localPrincipal = (value: string, localId: LocalId): string =>
  ID.test(value) ? localId(value) : localArn(value, localId)

function localValues(key: string, values: readonly string[], localId: LocalId): readonly string[] {
  const translate = ACCOUNT_KEY.test(key) ? localPrincipal : localArn
  return values.map((value) => translate(value, localId))
}

function localStatement(statement: Statement, localId: LocalId): Statement {
  const translated = (selection: Selection | null): Selection | null =>
    selection && { ...selection, values: selection.values.map((value) => localPrincipal(value, localId)) }
  return {
    ...statement,
    resources: translated(statement.resources),
    principals: translated(statement.principals),
    conditions: statement.conditions.map((each) => ({ ...each, values: localValues(each.key, each.values, localId) })),
  }
}

export const localPolicy = (policy: Policy, localId: LocalId): Policy => ({
  ...policy,
  statements: policy.statements.map((each) => localStatement(each, localId)),
})

/** Returns a request's value with each alias of an account id in it. */
function aliasedValues(value: string, key: string, { aliasesOf }: AccountIds): readonly string[] {
  if (ACCOUNT_KEY.test(key) && ID.test(value)) return aliasesOf(value)
  return [...new Set(value.match(ID_IN_ARN))].flatMap((id) =>
    aliasesOf(id).map((alias) => value.replaceAll(`:${id}:`, `:${alias}:`)),
  )
}

/** A request can name a cluster of a paired region, whose ARN has the id there. */
export const localRequest = (request: AccessRequest, ids: AccountIds): AccessRequest => ({
  ...request,
  resource: localArn(request.resource, ids.localId),
  context: new Map([...request.context].map(([key, values]) => [key, localValues(key, values, ids.localId)])),
  aliasesOf: (value, key = '') => aliasedValues(value, key, ids),
})
