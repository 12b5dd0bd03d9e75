/** Members of requests that contain a policy. Clients send the text of a file as it is. */
import { withoutByteOrderMark } from '../../system/text/user-text.ts'

type Input = Readonly<Record<string, unknown>>

/** `Policy`, `AssumeRolePolicyDocument`, `ResourcePolicy`, `PolicyInputList` */
const POLICY_MEMBER = /Policy(Document|InputList)?$/

const cleaned = (value: unknown): unknown =>
  typeof value === 'string' ? withoutByteOrderMark(value) : Array.isArray(value) ? value.map(cleaned) : value

/** Policies are stored without a byte-order mark, because clients parse what they get back. */
export const withPlainPolicies = (input: Input): Input =>
  Object.fromEntries(
    Object.entries(input).map(([member, value]) => [member, POLICY_MEMBER.test(member) ? cleaned(value) : value]),
  )
