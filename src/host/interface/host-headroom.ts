/** The resources that a host has left for further instances. */
export interface HostHeadroom {
  readonly hasIdleProcessor: boolean
  /** The idle CPU time, in CPUs. Missing in earlier versions, and if it was not measured. */
  readonly idleCpus?: number
  /** The memory of the machine, or the limit of its container. */
  readonly memoryBytes: number
  /** The part of it that programs can still get, including caches that the kernel would free. */
  readonly availableBytes: number
}
