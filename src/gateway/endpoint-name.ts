/**
 * Host names of endpoints, in the format of Aurora's:
 *
 *   writer    demo.cluster-k3j9x0q2m4zt.local-1.rds.borealis.internal
 *   reader    demo.cluster-ro-k3j9x0q2m4zt.local-1.rds.borealis.internal
 *   custom    reports.cluster-custom-k3j9x0q2m4zt.local-1.rds.borealis.internal
 *   instance  demo-1.k3j9x0q2m4zt.local-1.rds.borealis.internal
 *
 * All of their parts are constant, so the names never change.
 */
export type EndpointType = 'writer' | 'reader' | 'custom' | 'instance'

/** The parts that all names of a region share. */
export interface EndpointNamespace {
  /** Identifies the account in the region. Only letters and digits: the prefix before it ends with a hyphen. */
  readonly hash: string
  readonly region: string
  readonly domain: string
}

const PREFIXES: Readonly<Record<EndpointType, string>> = {
  writer: 'cluster-',
  reader: 'cluster-ro-',
  custom: 'cluster-custom-',
  instance: '',
}

/** RFC 1035: six bits hold the length of a label; a name has 255 bytes including the lengths of all labels and the root. */
const LABEL_CHARS_MAX = 63
export const NAME_CHARS_MAX = 253

export const isLabel = (text: string): boolean =>
  /^[a-z0-9](?:[a-z0-9-]*[a-z0-9])?$/.test(text) && text.length <= LABEL_CHARS_MAX

/** @param name of the cluster, the custom endpoint or the instance */
export function endpointName(type: EndpointType, name: string, { hash, region, domain }: EndpointNamespace): string {
  if (!isLabel(name)) throw new TypeError(`${name} cannot be part of a host name`)
  return `${name}.${PREFIXES[type]}${hash}.${region}.${domain}`
}

/** @param name the identifier of a DSQL cluster, or the name of one of its processors */
export const dsqlEndpointName = (name: string, { region, domain }: EndpointNamespace): string =>
  `${name}.dsql.${region}.${domain}`

/** @returns why some endpoints could not have valid names; undefined when all can */
export function namespaceProblem({ hash, region, domain }: EndpointNamespace): string | undefined {
  const labels = domain.split('.')
  if (!/^[a-z0-9]+$/.test(hash) || !isLabel(PREFIXES.custom + hash))
    return `${hash} is not a valid account hash for host names`
  if (!isLabel(region)) return `${region} is not a valid region name`
  if (!labels.every(isLabel))
    return `${domain} is not a valid domain: use labels of at most ${LABEL_CHARS_MAX} lower-case letters, digits and hyphens, separated by dots`
  // Programs would parse such a name as an address.
  if (/^(?:[0-9]+|0x[0-9a-f]*)$/.test(labels.at(-1) ?? ''))
    return `${domain} is not a valid domain: its last label must not be a number`
  const longest = [LABEL_CHARS_MAX, PREFIXES.custom.length + hash.length, region.length, domain.length]
  const over = longest.reduce((sum, chars) => sum + 1 + chars, -1) - NAME_CHARS_MAX
  return over > 0 ? `${domain} is ${over} characters too long: host names can have ${NAME_CHARS_MAX}` : undefined
}
