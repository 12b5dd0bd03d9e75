/** Compares two states that both continue from an earlier one, after a cluster was rewound. Pure. */
import type { TableChange } from '../interface/table-changes.ts'

const keyOf = ({ database, table }: TableChange): string => JSON.stringify([database, table])

/**
 * @param undone changes from the common state to the first one, which the second one does not have
 * @param done changes from the common state to the second one
 */
export function combineChanges(undone: readonly TableChange[], done: readonly TableChange[]): readonly TableChange[] {
  const before = new Map(undone.map((each) => [keyOf(each), each]))
  const after = new Map(done.map((each) => [keyOf(each), each]))
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((key): TableChange[] => {
    const [old, now] = [before.get(key), after.get(key)]
    const { database, table } = (now ?? old) as TableChange
    const existed = (old ?? now)?.change !== 'created'
    const existsIn = (change: TableChange | undefined): boolean =>
      change === undefined ? existed : change.change !== 'dropped'
    const [isOld, isNew] = [existsIn(old), existsIn(now)]
    if (!isOld && !isNew) return []
    const writtenBytes = isNew ? (old?.writtenBytes ?? 0) + (now?.writtenBytes ?? 0) : 0
    const isAltered = [old, now].every((each) => each === undefined || each.change === 'altered')
    const change = isAltered ? 'altered' : isOld && isNew ? 'changed' : isNew ? 'created' : 'dropped'
    return [{ database, table, change, writtenBytes }]
  })
}
