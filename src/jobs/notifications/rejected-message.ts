/** An endpoint has refused the message permanently, so it is not retried. */
export class RejectedMessage extends Error {
  override readonly name = 'RejectedMessage'
}
