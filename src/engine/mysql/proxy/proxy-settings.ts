/** How an instance learns whether it has a proxy, and where the proxy listens. */
import type { EngineProxy } from '../../interface/engine.ts'
import type { ParameterDefinition } from '../../interface/parameter-definition.ts'
import type { LoginServer } from '../../logins/token-check.ts'

/** Parameters of instances that the server does not know. */
const OWN_PREFIX = 'borealis.'
const PROXY = `${OWN_PREFIX}proxy`
const LOGIN_SERVER = `${OWN_PREFIX}iam_login_server`
/** Aurora's parameter: the ARN of the IAM role for S3, if the cluster has several. */
export const S3_ROLE = 'aws_default_s3_role'

/** Half of an octet apart from the addresses of instances (`src/host/machine/addresses.ts`). */
const ADDRESS_DISTANCE = 64

export const MYSQL_PROXY: Omit<EngineProxy, 'load'> = {
  settings: { [PROXY]: 'on' },
  /** The server keeps its own address, since readers connect to it with certificates. */
  address: (host) => host.replace(/^127\.(\d+)\./, (_, octet) => `127.${Number(octet) ^ ADDRESS_DISTANCE}.`),
}

type Parameters = Readonly<Record<string, string>>

/** @param port of the server that verifies tokens of IAM @param cluster its resource id */
export const loginServerSettings = (port: number, cluster: string): Parameters => ({
  [LOGIN_SERVER]: `${port} ${cluster}`,
})

/** @returns undefined if users cannot log in with tokens */
export function loginServer({ [LOGIN_SERVER]: setting }: Parameters): LoginServer | undefined {
  const [port = '', cluster = ''] = setting?.split(' ') ?? []
  return cluster === '' ? undefined : { port: Number(port), cluster }
}

export const hasProxy = (parameters: Parameters): boolean => parameters[PROXY] !== undefined

/** Parameters that only the proxy uses. */
export const isProxyParameter = (name: string): boolean => name.startsWith(OWN_PREFIX) || name === S3_ROLE

/** The parameter can be left out when the cluster has one role for S3. */
export const S3_ROLE_PARAMETER: ParameterDefinition = {
  name: S3_ROLE,
  description: 'The ARN of the IAM role with which the cluster uses S3.',
  ...{ dataType: 'string', allowedValues: null, defaultValue: null, fixed: null },
  ...{
    applyType: 'dynamic',
    source: 'engine-default',
    level: 'cluster',
    sameOnAllInstances: false,
    isAuroraOnly: true,
  },
  valueProblem: (value) =>
    /^(?:arn:aws:iam::\d{12}:role\/[\w+=,.@/-]{1,512})?$/.test(value) ? undefined : 'it must be the ARN of an IAM role',
}
