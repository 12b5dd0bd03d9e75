/** A setting in an engine's configuration file, with the reason for its value. */
export interface Setting {
  readonly name: string
  readonly value: string
  readonly reason: string
}
