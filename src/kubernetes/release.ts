/** A release of the Helm chart, and the names of its objects (`deploy/helm/borealis`). One release is one region. Pure. */
import { UserError } from '../system/user-error.ts'

export interface Release {
  readonly name: string
  readonly namespace: string
  /** The DNS domain of Kubernetes, such as `cluster.local`. */
  readonly domain: string
}

/** The chart has one host or three, each in its own zone. */
export const HOSTS_MAX = 3

/** Reads `BOREALIS_KUBERNETES`, the DNS name of the release's Service. @returns undefined outside of the chart's pods @throws UserError */
export function configuredRelease(text = process.env.BOREALIS_KUBERNETES): Release | undefined {
  if (!text) return undefined
  const [, name, namespace, domain] = /^([a-z\d-]+)\.([a-z\d-]+)\.svc\.([a-z\d.-]+)$/.exec(text) ?? []
  if (name && namespace && domain) return { name, namespace, domain }
  throw new UserError(`BOREALIS_KUBERNETES=${text}: it must be RELEASE.NAMESPACE.svc.DOMAIN`)
}

/** Returns the names by which pods reach a Service, shortest first. */
export const serviceNames = ({ namespace, domain }: Release, service: string) =>
  [service, `${service}.${namespace}`, `${service}.${namespace}.svc`, `${service}.${namespace}.svc.${domain}`] as const

/** Returns the DNS name that a pod of the StatefulSet advertises. */
export const podAddress = (release: Release, ordinal: number): string =>
  `${release.name}-${ordinal}.${serviceNames(release, `${release.name}-hosts`)[3]}`

/** @throws UserError */
export function ordinalOf({ name }: Release, pod: string): number {
  for (let ordinal = 0; ordinal < HOSTS_MAX; ordinal++) if (pod === `${name}-${ordinal}`) return ordinal
  throw new UserError(`${pod} is not one of the first ${HOSTS_MAX} pods of the release ${name}`)
}

export const objectNames = ({ name }: Release) => ({
  /** The chart's ConfigMap with `ReleaseValues`. It owns what the controller creates, so that goes with the release. */
  values: `${name}-values`,
  /** The ConfigMap with the `RegionRecord`, which outlasts the release. */
  region: `${name}-region`,
  /** The Secret with a token, while a host is missing. */
  invitation: `${name}-invitation`,
  /** Outlasts the release. */
  rootKey: `${name}-root-key`,
})

/** `connection` marks the Services and Secrets of clusters and proxies. The controller changes no others. */
export const labelsOf = ({ name }: Release, component: 'host' | 'connection' | 'region'): Record<string, string> => ({
  'app.kubernetes.io/name': 'borealis',
  'app.kubernetes.io/instance': name,
  'app.kubernetes.io/component': component,
})

/** The labels of objects that outlast the release. Argo CD would prune them if they had its label `instance`. */
export const keptLabels = ({ name }: Release): Record<string, string> => ({ 'borealis.internal/release': name })
