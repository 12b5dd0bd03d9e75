// e2e: if-time, alone
/** The cross-region etcd of each release must open with its lease and its journal (`test/support/released-homes`). */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { succeeds } from '../../support/global/paired-regions.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { releasesOf, unpack } from '../../support/released-homes/archive.ts'
import { untilRows } from '../../support/released-homes/paired-regions.ts'
import { queryOrders, untilProtected, witnessedHomes } from '../../support/released-homes/witness.ts'

const skip = await hostsProblem()

for (const release of releasesOf('witness'))
  it(`a witness of ${release} votes for the primary lease and the DSQL journal`, { skip }, async () => {
    await using homes = await witnessedHomes()
    const { east, west, witness } = homes
    unpack('witness', release, { east: east.root, west: west.root, witness: witness.root })
    await witness.up()
    await east.up()
    // West is down, so both writes need the witness.
    await untilRows(east, 'shop-east', 100)
    await succeeds(east, 'psql', 'shop-east', '-c', 'INSERT INTO ledger VALUES (101)')
    await queryOrders(east, 'INSERT INTO ledger VALUES (4)')

    await west.up()
    await untilRows(west, 'shop-west', 101)
    assert.equal(await queryOrders(west, 'SELECT sum(id) FROM ledger'), '7')
    await untilProtected(east, west)
  })
