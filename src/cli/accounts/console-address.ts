/** The address of the web console for a browser. */
import { isLocalHost } from '../../console/protocol/local-host.ts'

/**
 * @param text `HOST:PORT` or a URL. Without a scheme, other machines get HTTPS
 * @returns undefined if it is neither
 */
export function consoleAddress(text: string): URL | undefined {
  const given = text.trim()
  const hasScheme = /^[a-z]+:\/\//i.test(given)
  const url = URL.parse(hasScheme ? given : `https://${given}`)
  if (url === null || !/^https?:$/.test(url.protocol) || !/^\/(?:console\/?)?$/.test(url.pathname)) return undefined
  // A server that listens on all addresses is reached through loopback.
  if (['0.0.0.0', '[::]'].includes(url.hostname)) url.hostname = '127.0.0.1'
  if (!isLocalHost(url.hostname)) url.protocol = 'https:'
  else if (!hasScheme) url.protocol = 'http:'
  return url
}
