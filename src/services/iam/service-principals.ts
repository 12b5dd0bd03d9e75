/** Decides whether the policy of a resource allows an AWS service to use it on behalf of an account. Pure. */
import type { AccountIds } from '../../records/regions/paired-regions.ts'
import { localPolicy, localRequest } from './account-aliases.ts'
import { evaluateAccess } from './evaluation.ts'
import { parsePolicy, type Statement } from './policy-document.ts'

export interface ServiceCaller {
  /** The names of the service in policies, the usual one first: `cloudwatch.amazonaws.com`. */
  readonly names: readonly [string, ...string[]]
  readonly account: string
  /** The ARN of the resource that causes the request. undefined: asks whether the policy may allow some resource. */
  readonly sourceArn: string | undefined
  /** Further condition keys. */
  readonly keys?: Readonly<Record<string, string | readonly string[] | undefined>>
}

const SOURCE_ARN = 'aws:sourcearn'

/** Replaces the principals of a statement by those that mean the service. */
function forService(statement: Statement, { names, sourceArn }: ServiceCaller): Statement[] {
  const { effect, principals, conditions: all } = statement
  const conditions = all.filter(({ key }) => sourceArn !== undefined || key.toLowerCase() !== SOURCE_ARN)
  if (principals === null || (effect === 'Deny' && conditions.length < all.length)) return []
  const isNamed = principals.values.includes('*') || principals.services?.some((each) => names.includes(each))
  return [{ ...statement, conditions, principals: { ...principals, values: isNamed ? ['*'] : [] } }]
}

/** @param document a valid policy */
export function allowsService(
  document: string,
  caller: ServiceCaller,
  action: string,
  resource: string,
  ids: AccountIds,
  type: 'resource' | 'trust' = 'resource',
): boolean {
  const { names, account, sourceArn, keys = {} } = caller
  const policy = localPolicy(parsePolicy(document, type), ids.localId)
  const context = new Map<string, readonly string[]>([
    ...Object.entries(keys).map(([key, value = []]) => [key.toLowerCase(), [value].flat()] as const),
    ['aws:sourceaccount', [account]],
    ['aws:sourceowner', [account]],
    [SOURCE_ARN, sourceArn === undefined ? [] : [sourceArn]],
    ['aws:principalisawsservice', ['true']],
    ['aws:principalservicename', [names[0]]],
    ['aws:securetransport', ['true']],
  ])
  const statements = policy.statements.flatMap((each) => forService(each, caller))
  const request = localRequest({ principal: { account: '', arn: names[0] }, action, resource, context }, ids)
  return evaluateAccess(request, { identity: [], resource: { ...policy, statements }, needsResourcePolicy: true })
    .isAllowed
}
