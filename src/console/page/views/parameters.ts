/** The parameters of a cluster's group, or of an instance's. */
import { useState } from 'preact/hooks'
import { actionButton } from '../actions/action.ts'
import { changeParameter, type GroupUse } from '../actions/parameter-actions.ts'
import { describeParameters, type Parameter } from '../api/catalog.ts'
import { badge, button, card, checkbox, contains, notice, search, select, whenLoaded } from '../ui/elements.ts'
import { useLoaded } from '../ui/hooks.ts'
import { html, type View } from '../ui/html.ts'
import { changeQuery } from '../ui/route.ts'
import type { TabProps } from '../ui/tab.ts'
import { table } from '../ui/table.ts'

/** More rows at once would only make the page slow: the filter finds the rest. */
const ROWS_AT_FIRST = 25

export function Parameters({ cluster, query }: TabProps): View {
  const [filter, setFilter] = useState('')
  const [onlyChanged, setOnlyChanged] = useState(false)
  const [rowsMax, setRowsMax] = useState(ROWS_AT_FIRST)
  const instance = cluster.instances.find(({ name }) => name === query.instance)
  const use: GroupUse = instance
    ? { kind: 'DB', group: instance.parameterGroup, instance }
    : { kind: 'DBCluster', group: cluster.parameterGroup }
  const loaded = useLoaded(`${use.kind} ${use.group}`, () => describeParameters(use.kind, use.group), Infinity)
  const waiting = cluster.instances.filter((each) =>
    [each.parameterStatus, each.clusterParameterStatus].includes('pending-reboot'),
  )
  const change = (parameter: Parameter): View =>
    parameter.isModifiable &&
    actionButton('Change', () => changeParameter(cluster, use, parameter), {
      look: 'small',
      label: `Change ${parameter.name}`,
    })

  const content = whenLoaded(loaded, (all) => {
    const rank = ({ name, isChanged, isModifiable }: Parameter): number =>
      4 * Number(contains(filter, name)) + 2 * Number(isChanged) + Number(isModifiable)
    const rows = all
      .filter(({ name, description, isChanged }) => (isChanged || !onlyChanged) && contains(filter, name, description))
      .sort((a, b) => rank(b) - rank(a))
    return html`${table({
      label: 'Parameters',
      rows: rows.slice(0, rowsMax),
      keyOf: ({ name }) => name,
      none: 'There is no such parameter.',
      columns: [
        { title: 'Name', look: 'wide', cell: (row) => html`<code>${row.name}</code><small>${row.description}</small>` },
        {
          title: 'Value',
          look: 'value',
          cell: (row) => html`<code>${row.value}</code> ${row.isChanged && badge('changed', 'busy')}`,
        },
        {
          title: 'Applies',
          look: 'minor',
          cell: (row) => (!row.isModifiable ? 'fixed' : row.isStatic ? 'at reboot' : 'at once'),
        },
        { title: 'Actions', look: 'buttons', cell: change },
      ],
    })}${rows.length > rowsMax && html`<p>${button(`Show all ${rows.length}`, () => setRowsMax(Infinity))}</p>`}`
  })
  const scopes = [['', 'the cluster'] as const, ...cluster.instances.map(({ name }) => name)]
  return html`
    ${waiting.length > 0 && notice('busy', `Changes wait for a reboot of ${waiting.map(({ name }) => name).join(', ')}.`)}
    ${card(use.group, content, [
      select('Group of', instance?.name ?? '', scopes, (name) => changeQuery({ instance: name || undefined })),
      checkbox('Only changed', onlyChanged, setOnlyChanged),
      search('Filter parameters', filter, setFilter),
    ])}`
}
