/** Lets clusters and instances keep their certificate authority when their setting would mean another one. */
import type { ControlStore } from '../../records/clusters/control-store.ts'
import type { Authority } from '../../services/certificates/authority.ts'

/** Records an authority for each whose setting is affected. @param chosen default: the one that it uses now */
export function pinAuthorities(
  store: ControlStore,
  authorities: Pick<Authority, 'resolve'>,
  isAffected: (setting: string) => boolean,
  chosen?: string,
): void {
  const withOwn = <R extends { readonly settings: { readonly caIdentifier: string } }>(records: readonly R[]): R[] =>
    records
      .filter(({ settings }) => isAffected(settings.caIdentifier))
      .map((record) => {
        const caIdentifier = chosen ?? authorities.resolve(record.settings.caIdentifier).id
        return { ...record, settings: { ...record.settings, caIdentifier } }
      })
  store.transaction(() => {
    for (const each of withOwn(store.clusters())) store.putCluster(each)
    for (const each of withOwn(store.instances())) store.putInstance(each)
  })
}
