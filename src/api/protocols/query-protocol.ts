/** AWS's query protocol: requests are forms, responses are XML. */

import { withPlainPolicies } from '../calls/policy-members.ts'
import type { HttpResponse, Operations, RequestContext, Responder } from '../calls/service.ts'
import { ApiError } from '../errors/api-error.ts'
import { type FormNode, formValue, parseForm } from '../query/form.ts'
import { parseInput } from '../query/parse-input.ts'
import { errorXml, responseXml } from '../query/response-xml.ts'
import type { OperationShape } from '../query/shapes.ts'
import type { ReceivedRequest } from '../signature/verify.ts'

export interface QueryApi {
  /** `2014-10-31` */
  readonly version: string
  readonly namespace: string
  readonly shapes: ReadonlyMap<string, OperationShape>
}

const xmlResponse = (status: number, body: string): HttpResponse => ({ status, contentType: 'text/xml', body })

export const respondWithQueryError = ({ namespace }: QueryApi, error: ApiError, requestId: string): HttpResponse =>
  xmlResponse(error.status, errorXml(error, { namespace, requestId }))

/** The form is in the body; in presigned requests it is in the URL. */
function readForm({ method, url, headers, body }: ReceivedRequest): FormNode {
  const query = new URL(url, 'http://host').search.slice(1)
  const type = headers['content-type'] ?? ''
  const isForm = type === '' || type.startsWith('application/x-www-form-urlencoded')
  if (method === 'GET') return parseForm(query)
  if (method !== 'POST') throw new ApiError('InvalidAction', 405, `The HTTP method ${method} is not supported.`)
  if (!isForm)
    throw new ApiError(
      'InvalidAction',
      400,
      `The content type must be application/x-www-form-urlencoded, not ${type.slice(0, 80)}.`,
    )
  return parseForm([query, Buffer.from(body).toString('utf8')].filter((part) => part !== '').join('&'))
}

/** @param run runs the operation, and returns its output */
export async function respondToQuery(
  api: QueryApi,
  request: ReceivedRequest,
  { requestId, onCall }: Pick<RequestContext, 'requestId' | 'onCall'>,
  run: (operation: string, input: Readonly<Record<string, unknown>>) => Promise<object | undefined>,
): Promise<HttpResponse> {
  const form = readForm(request)
  const action = formValue(form, 'Action')
  if (action === undefined) throw new ApiError('MissingAction', 400, 'The request must contain the parameter Action.')
  const version = formValue(form, 'Version')
  const shape = api.shapes.get(action)
  if (shape === undefined || (version !== undefined && version !== api.version))
    throw new ApiError(
      'InvalidAction',
      400,
      `Could not find operation ${action.slice(0, 128)} for version ${(version ?? api.version).slice(0, 32)}`,
    )
  const input = withPlainPolicies(parseInput(shape.input, form))
  onCall({ shape, input })
  const output = await run(action, input)
  const { namespace } = api
  return xmlResponse(200, responseXml(action, shape.output, { ...output }, { namespace, requestId }))
}

export function queryResponder(names: Omit<QueryApi, 'shapes'>, { shapes, run }: Operations): Responder {
  const api = { ...names, shapes }
  return {
    respond: (request, context) => respondToQuery(api, request, context, (name, input) => run(name, input, context)),
    respondWithError: (error, requestId) => respondWithQueryError(api, error, requestId),
  }
}
