import { LinkError } from '../../link/interface/link-error.ts'
import type { RegionLinks } from '../../link/interface/region-links.ts'

/** The links of a control plane that cannot be paired, as in tests and benchmarks. */
export const NO_LINKS: RegionLinks = {
  regions: () => [],
  isReachable: () => false,
  request: (region) => Promise.reject(new LinkError('NotPaired', `this region is not paired with ${region}`)),
  serve: () => {},
  admitTunnels: () => {},
  logCall: () => {},
  shipTo: () => {},
  refresh: async () => {},
  progress: () => [],
  onProgress: () => () => {},
  beforeRemoval: () => {},
}
