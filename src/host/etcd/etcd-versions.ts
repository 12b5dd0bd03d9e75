/** Decides which releases of etcd are used, and which of them may run together. Versions have the form `3.5.30`. */

/** The first release with all fixes that an upgrade to 3.6 needs (https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/). */
export const CURRENT_MIN = '3.5.26'
/** Minor versions rename and remove options, so one that has not been tested is not installed. */
const UNKNOWN_MIN = '3.8.0'

const partsOf = (version: string): number[] => version.split('.', 3).map((part) => Number.parseInt(part, 10))
const minorOf = (version: string): number => partsOf(version)[1] ?? 0

export function compareVersions(a: string, b: string): number {
  const others = partsOf(b)
  return (
    partsOf(a)
      .map((part, index) => part - (others[index] ?? 0))
      .find((difference) => difference !== 0) ?? 0
  )
}

const isBefore = (a: string, b: string): boolean => compareVersions(a, b) < 0

export const isVersion = (text: string): boolean => /^\d{1,3}\.\d{1,3}\.\d{1,4}$/.test(text)

/** Learners exist since 3.4. */
export const isUsable = (version: string): boolean => version.startsWith('3.') && minorOf(version) >= 4

export const isOutdated = (version: string): boolean => isBefore(version, CURRENT_MIN)

/** Returns whether Borealis installs this release by itself. */
export const isCurrent = (version: string): boolean => !isOutdated(version) && isBefore(version, UNKNOWN_MIN)

/** Returns whether a release can correct the records of members that an earlier 3.5 has stored. */
export const repairsMembers = (version: string): boolean => minorOf(version) === 5 && !isOutdated(version)

/** Returns the name of an option that 3.6 has stabilized. 3.7 rejects the former name. */
export const stabilizedOption = (version: string, name: string): string =>
  minorOf(version) < 6 ? `experimental-${name}` : name

/** A member of these releases that crashes under load can lose committed changes. */
export const corruptsData = (version: string): boolean => minorOf(version) === 5 && isBefore(version, '3.5.3')

/** Returns why a release should be upgraded; undefined if it need not be. */
export function weaknessOf(version: string): string | undefined {
  if (corruptsData(version)) return 'can corrupt its data in a crash'
  if (!isOutdated(version)) return undefined
  return minorOf(version) < 5 ? 'is out of support' : 'cannot be upgraded to 3.6 safely'
}

/** Returns why the data of one release must not be opened by a later one; undefined if it may. */
export function upgradeProblem(from: string, to: string): string | undefined {
  const steps = minorOf(to) - minorOf(from)
  // 3.5.1 to 3.5.19 store a promoted learner as a learner in the place that 3.6 reads. See `etcd-voter-records.ts`.
  if (isOutdated(from) && minorOf(to) > 5)
    return `etcd ${from} must be upgraded to ${CURRENT_MIN} or a later 3.5 before ${to}`
  return steps > 1 ? `etcd ${from} must be upgraded to 3.${minorOf(from) + 1} before ${to}` : undefined
}

/**
 * Returns why a release cannot run in a cluster; undefined if it can.
 * @param members the releases that run there. A cluster has the minor version of its oldest member
 */
export function memberProblem(version: string, members: readonly string[]): string | undefined {
  if (corruptsData(version)) return `etcd ${version} ${weaknessOf(version)}`
  const [oldest] = members.toSorted(compareVersions)
  if (oldest === undefined) return undefined
  if (minorOf(version) < minorOf(oldest)) return `etcd ${version} is older than the region's ${oldest}`
  const problem = upgradeProblem(oldest, version)
  return problem && `the region's ${problem}`
}

/** Returns why a release cannot run in a cross-region etcd; undefined if it can. */
export function crossRegionProblem(version: string, members: readonly string[]): string | undefined {
  if (!isCurrent(version)) return `a cross-region etcd needs a release from ${CURRENT_MIN} to 3.7, not ${version}`
  const [oldest] = members.toSorted(compareVersions)
  return memberProblem(version, members) && `etcd ${version} cannot join the other regions' ${oldest}`
}
