// e2e: always
/** A region in a cgroup with a memory limit, as in a container. */
import assert from 'node:assert/strict'
import { mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { createGroupV1 } from '../../../src/host/machine/cgroups-v1.ts'
import { cgroupFolders } from '../../../src/system/sandbox/cgroup.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { RegionHome } from '../../support/region/region-home.ts'

it("engines are sized for the limit of a cgroup above the region's", { skip: whyNoMount() ?? false }, async (t) => {
  const group = await Promise.try(createGroupV1, `/limit-${process.pid}`).catch(() => undefined)
  if (group === undefined) return t.skip('needs cgroups of version 1')
  const inner = join(group.memory, 'processes')
  mkdirSync(inner)
  writeFileSync(join(group.memory, 'memory.limit_in_bytes'), '3G')
  t.after(async () => {
    for (const each of [inner, ...cgroupFolders(group)])
      await until('the cgroup is removed', () =>
        Promise.try(rmdirSync, each).then(
          () => true,
          () => false,
        ),
      )
  })

  await using home = await RegionHome.make([])
  const inGroup = ['sh', '-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', inner]
  const { status, output } = await home.borealisThrough(inGroup, 'up', '--detach', '--copies', '1', '--readers', '0')
  assert.equal(status, 0, output)
  assert.equal((await home.writer()).instanceClass, 'db.t4g.micro')
  await succeeds(home, 'cluster', 'create', 'large', '--class', 'db.r6g.xlarge')
  // 60 % of half of the limit.
  assert.match(await succeeds(home, 'psql', 'large', '-Atc', 'SHOW shared_buffers'), /^921MB/)
})
