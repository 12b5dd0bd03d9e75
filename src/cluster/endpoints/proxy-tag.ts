/** The tag with which users choose the proxy of a cluster's engine. AWS has no such setting, and its clients send no unknown fields. */

export const PROXY_TAG = 'borealis:proxy'

/** Tools that read YAML turn `on` into `true`. @returns undefined for a value that is not allowed */
export function parseProxyTag(value: string): boolean | undefined {
  if (/^(?:on|true)$/i.test(value)) return true
  return /^(?:off|false)$/i.test(value) ? false : undefined
}
