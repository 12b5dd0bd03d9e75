/** A cluster as a drawing: a column for each zone, with instances above the shared volume and its copies below. */
import type {
  ClusterTopology,
  InstanceTopology,
  PauseState,
  VolumeCopy,
  VolumeTopology,
} from '../../protocol/borealis-api.ts'
import type { Cluster } from '../api/clusters.ts'
import { badge, notice, type Tone, toneOf } from '../ui/elements.ts'
import { countText, durationText, sizeText } from '../ui/format.ts'
import { html, type View } from '../ui/html.ts'

const capacityMeter = (acu: number, max: number): View =>
  html`<small class="capacity"><meter aria-label="Capacity" max=${max} value=${acu}></meter>${acu} of ${max} ACU</small>`

function instanceBox(instance: InstanceTopology, cluster: Cluster): View {
  const { DBInstanceIdentifier: name, Role, State, LagMs, Connections, Host, Capacity } = instance
  const details = [
    cluster.instances.find((each) => each.name === name)?.instanceClass,
    Connections !== undefined && countText(Connections, 'session'),
    Host,
  ]
  return html`<div key=${name} class="node ${Role} ${toneOf(State)}">
    <div class="node-head"><span class="role">${Role}</span>${badge(State)}</div>
    <strong>${name}</strong>
    <small>${details.filter(Boolean).join(' · ')}</small>
    ${Capacity !== undefined && capacityMeter(Capacity, cluster.scaling?.max ?? Capacity)}
    ${LagMs !== undefined && html`<small class="lag">lag <b>${durationText(LagMs)}</b></small>`}
  </div>`
}

function copyBox({ Node, Kind, State, LagBytes, Host }: VolumeCopy): View {
  return html`<div key=${Node} class="copy ${Kind} ${toneOf(State)}">
    <strong>${Node}</strong>
    <small>${Kind === 'full' ? 'log and data' : 'log'}${Host && ` · ${Host}`}</small>
    ${badge(State === 'behind' ? `${sizeText(LagBytes)} behind` : State, toneOf(State))}
  </div>`
}

const countCurrent = ({ Copies }: VolumeTopology): number => Copies.filter(({ State }) => State === 'current').length

function volumeTone(volume: VolumeTopology): Tone {
  if (!volume.HasWriteQuorum) return 'bad'
  return countCurrent(volume) < volume.CopiesWanted ? 'busy' : 'good'
}

function volumeBand(volume: VolumeTopology | undefined): View {
  if (volume === undefined) return html`<div class="volume"><strong>Data in a directory, without copies</strong></div>`
  const { Id, UsedBytes, CopiesWanted, Copies } = volume
  const count = `${countCurrent(volume)} of ${countText(Math.max(CopiesWanted, Copies.length), 'copy', 'copies')} current`
  return html`<div class="volume">
    <strong>Shared volume</strong>
    <span class="muted">${Id}${UsedBytes !== undefined && ` · ${sizeText(UsedBytes)}`}</span>
    ${Copies.length > 0 && badge(count, volumeTone(volume))}
  </div>`
}

function pauseText({ State, SecondsUntilAutoPause, IdleSeconds = 0, KeptAwakeBy }: PauseState): string {
  if (State === 'resuming') return 'The cluster is resuming.'
  if (State !== 'running') return `The cluster is ${State}. The next connection resumes it; this page does not.`
  if (KeptAwakeBy.length > 0) return `The cluster is kept awake by ${KeptAwakeBy.join('; ')}.`
  return `The cluster is idle, and pauses in ${durationText(1000 * Math.max(1, SecondsUntilAutoPause - IdleSeconds))}.`
}

/** Lists what is missing, and what the plan waits for. */
function findings({ Instances, Volume, Pause, Waits, Warnings }: ClusterTopology): (readonly [Tone, string])[] {
  const missing = Volume?.Copies.filter(({ State }) => State === 'missing').map(({ Node }) => Node) ?? []
  const effect = Volume?.HasWriteQuorum ? 'Writes continue.' : 'Writes wait until enough copies return.'
  const all: (readonly [Tone, string] | false)[] = [
    missing.length > 0 && [Volume?.HasWriteQuorum ? 'busy' : 'bad', `Missing copies: ${missing.join(', ')}. ${effect}`],
    ...Instances.map(
      ({ DBInstanceIdentifier, Reason }) =>
        Reason !== undefined && (['busy', `${DBInstanceIdentifier}: ${Reason}`] as const),
    ),
    ...Waits.map(({ For, WaitedMs, Problem }) => {
      const text = `Waiting ${Math.floor(WaitedMs / 1000)} s for ${For}.`
      return Problem === undefined
        ? (['busy', text] as const)
        : (['bad', `${text} The last attempt failed: ${Problem}`] as const)
    }),
    ...Warnings.map((text) => ['busy', text] as const),
    Pause !== undefined && ['quiet', pauseText(Pause)],
    Instances.length === 0 && ['quiet', 'The cluster has no instance, so it accepts no connections.'],
    Instances.length === 1 && ['quiet', 'There is no reader that could take over: a writer that fails is restarted.'],
  ]
  return all.filter((each) => each !== false)
}

export function drawing(cluster: Cluster, topology: ClusterTopology): View {
  const { AvailabilityZones, Instances, Volume } = topology
  function zoneColumn(zone: string): View {
    const instances = Instances.filter((each) => each.AvailabilityZone === zone)
    const copies = Volume?.Copies.filter((each) => each.AvailabilityZone === zone) ?? []
    return html`<div key=${zone} class="zone" role="group" aria-label=${`Zone ${zone}`}>
      <h3>${zone}</h3>
      <div class="nodes">${instances.map((each) => instanceBox(each, cluster))}
        ${instances.length === 0 && html`<p class="vacant">no instance</p>`}</div>
      <div class="copies">${copies.map(copyBox)}${copies.length === 0 && html`<p class="vacant">no copy</p>`}</div>
    </div>`
  }
  return html`
    <div class="drawing">${AvailabilityZones.map(zoneColumn)}${volumeBand(Volume)}</div>
    <div class="findings">${findings(topology).map(([tone, text]) => notice(tone, text))}</div>`
}
