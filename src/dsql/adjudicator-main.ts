/**
 * The program of the base of a DSQL cluster: the adjudicator, and the applier of the base. Opening the journal fences an earlier
 * adjudicator. Commits continue while PostgreSQL restarts.
 */
import { duplexPair } from 'node:stream'
import { volumeField } from '../volume/records/record-fields.ts'
import { openRegistry } from '../volume/registry/real-registry.ts'
import { openFleet } from '../volume/tcp-fleet.ts'
import { AdjudicatorServer } from './adjudicator/adjudicator-server.ts'
import { acceptProcessors } from './adjudicator-connections.ts'
import { BaseApplier } from './base-applier.ts'
import { VolumeJournal } from './journal/volume-journal.ts'
import { Program } from './program.ts'

type Adjudicator = Pick<AdjudicatorServer, 'accept' | 'ended'> & { readonly position: number | null }

async function startAdjudicator({ settings, log }: Program): Promise<Adjudicator> {
  if (settings.region !== undefined) {
    // The journal spans regions, and has its adjudicator in a process of the region.
    const port = new (await import('./regions/copy-port.ts')).CopyPort()
    return { accept: (stream) => void port.accept(stream), position: null, ended: new Promise(() => {}) }
  }
  const { volumes } = openFleet(await openRegistry(settings.registry))
  const journal = await VolumeJournal.open(volumes, volumeField(settings.journal, 'settings.journal'))
  return AdjudicatorServer.start({ journal, log })
}

Program.run('adjudicator', async (program) => {
  const adjudicator = await startAdjudicator(program)
  await acceptProcessors(program, (stream) => adjudicator.accept(stream))
  const applier = new BaseApplier(program, () => {
    const [own, other] = duplexPair()
    // The ends of a pair are not destroyed together, unlike those of a socket.
    own.once('close', () => other.destroy())
    other.once('close', () => own.destroy())
    adjudicator.accept(other)
    return own
  })
  program.setReport(() => ({ ...applier.report, journalEnd: adjudicator.position }))
  return Promise.race([adjudicator.ended, applier.run()])
})
