/** The URLs of `/metrics`. */
import type { HttpResponse } from './calls/service.ts'

/** `local` has the region's series only on the host of the active manager, so that scraping all hosts stores them once. */
export type MetricsScope = 'region' | 'local'

export const isMetricsUrl = (url: string): boolean => url === '/metrics' || url.startsWith('/metrics?')

/** @returns undefined for unknown parameters */
export const metricsScopeOf = (url: string): MetricsScope | undefined =>
  url === '/metrics' ? 'region' : url === '/metrics?scope=local' ? 'local' : undefined

export const UNKNOWN_SCOPE: HttpResponse = {
  status: 400,
  contentType: 'text/plain',
  body: 'The only parameter of /metrics is scope=local.\n',
}

/** The response of a manager, which cannot tell which host has forwarded the connection. */
export const FORWARDED_SCOPE: HttpResponse = {
  status: 400,
  contentType: 'text/plain',
  body: 'This host has forwarded the request to the active manager. For scope=local, use HTTP or set BOREALIS_API_CERTIFICATE on the host, and upgrade it if it runs an earlier version.\n',
}
