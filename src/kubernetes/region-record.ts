/** The ConfigMap that says which region a release has, so that no pod founds or revives another one. Pure. */
import { integer } from '../system/text/json-fields.ts'

export interface RegionRecord {
  readonly name: string
  /** `authorityHash` of the CA of its hosts, which a restored region does not share; empty with a single host. */
  readonly authority: string
  readonly hosts: readonly string[]
  /** The pods of these hosts, for the chart's checks. */
  readonly pods: readonly string[]
  /** Counts all hosts that the region has ever had. */
  readonly joined: number
  /** Messages for operators about what the controller cannot do. */
  readonly problems: readonly string[]
}

const split = (text: string | undefined, separator: string): string[] => text?.split(separator).filter(Boolean) ?? []

/** @throws SystemError `InvalidField` */
export const parseRecord = (data: Readonly<Record<string, string>> = {}): RegionRecord => ({
  name: data.name ?? '',
  authority: data.authority ?? '',
  hosts: split(data.hosts, ' '),
  pods: split(data.pods, ' '),
  joined: integer(Number(data.joined), 'joined', 1),
  problems: split(data.problems, '\n'),
})

export const formatRecord = ({
  name,
  authority,
  hosts,
  pods,
  joined,
  problems,
}: RegionRecord): Record<string, string> => ({
  name,
  authority,
  hosts: hosts.join(' '),
  pods: pods.join(' '),
  joined: `${joined}`,
  problems: problems.map((line) => `${line}\n`).join(''),
})
