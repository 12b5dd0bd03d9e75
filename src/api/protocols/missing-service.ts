/**
 * Answers requests for AWS services that this region does not have, in the format that their clients read. They arrive here when
 * `AWS_ENDPOINT_URL` is set for all services.
 */

import type { HttpResponse } from '../calls/service.ts'
import type { ApiError } from '../errors/api-error.ts'
import { escapeXml } from '../query/response-xml.ts'
import type { ReceivedRequest } from '../signature/verify.ts'

const xml = (status: number, body: string): HttpResponse => ({
  status,
  contentType: 'text/xml',
  body: `<?xml version="1.0" encoding="UTF-8"?>\n${body}`,
})

/** @param service the name in the signature's scope */
export function respondForMissingService(
  service: string,
  { code, status, message }: ApiError,
  requestId: string,
  { headers }: ReceivedRequest,
): HttpResponse {
  const type = headers['content-type'] ?? ''
  const error = `<Code>${escapeXml(code)}</Code><Message>${escapeXml(message)}</Message>`
  if (service === 's3') return xml(status, `<Error>${error}<RequestId>${requestId}</RequestId></Error>`)
  if (service === 'ec2')
    return xml(
      status,
      `<Response><Errors><Error>${error}</Error></Errors><RequestID>${requestId}</RequestID></Response>`,
    )
  if (type.startsWith('application/x-www-form-urlencoded'))
    return xml(
      status,
      `<ErrorResponse><Error><Type>Sender</Type>${error}</Error><RequestId>${requestId}</RequestId></ErrorResponse>`,
    )
  return {
    status,
    contentType: type.startsWith('application/x-amz-json') ? type : 'application/json',
    headers: { 'x-amzn-errortype': code },
    body: JSON.stringify({ __type: code, message }),
  }
}
