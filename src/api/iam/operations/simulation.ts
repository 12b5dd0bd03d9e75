/** Tells what a user or role may do, for instance whether it can connect to a database. */
import type { EvaluationResult, SimulatePolicyResponse, SimulatePrincipalPolicyRequest } from '@aws-sdk/client-iam'
import { type IamCall, type IamOperation, invalidInput, noSuchEntity, page } from '../requests/iam-call.ts'

const ACTIONS_MAX = 100

export const simulatePrincipalPolicy: IamOperation<SimulatePrincipalPolicyRequest, SimulatePolicyResponse> = (
  input,
  call: IamCall,
) => {
  const { PolicySourceArn: arn = '', ActionNames: actions = [], ResourceArns: resources = ['*'] } = input
  if (actions.length === 0 || actions.length > ACTIONS_MAX || resources.length > ACTIONS_MAX)
    throw invalidInput(`ActionNames and ResourceArns must have 1 to ${ACTIONS_MAX} items.`)
  const caller = call.identities.simulated(arn)
  if (caller === undefined) throw noSuchEntity(`The entity ${arn.slice(0, 256)} cannot be found.`)
  const keys = Object.fromEntries(
    (input.ContextEntries ?? []).map(({ ContextKeyName = '', ContextKeyValues = [] }) => [
      ContextKeyName,
      ContextKeyValues,
    ]),
  )
  const results = actions.flatMap((action) =>
    resources.map((resource): EvaluationResult => {
      const decision = call.identities.decide(caller, { action, resource, keys })
      const refused = !decision.isAllowed && decision.isExplicit ? 'explicitDeny' : 'implicitDeny'
      return {
        EvalActionName: action,
        EvalResourceName: resource,
        EvalDecision: decision.isAllowed ? 'allowed' : refused,
        MatchedStatements: [],
        MissingContextValues: [],
      }
    }),
  )
  const { items, ...rest } = page(results, input)
  return { ...rest, EvaluationResults: items }
}
