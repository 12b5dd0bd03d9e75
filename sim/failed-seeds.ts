/**
 * Seeds that have failed, by cause, which `failed-seeds.test.ts` runs. A change of the code changes what a seed does, so each
 * fault of the product also has a test that arranges it directly (docs/spec/volume.md, "Cases that the simulator found").
 */
export const FAILED_SEEDS: Readonly<Record<string, readonly number[]>> = {
  'a recovery begins inside a record': [7000183],
  'a writer crashes while it sends its first messages': [910000212],
  'a group is created on damaged disks': [8000207, 9000674],
  'a view is closed during a read': [6000335],
  'a branch is detached under a view': [7000513, 16001092],
  'a replaced writer reads a group that it has inherited': [200000846, 200000969],
  'only an unreachable member may have the log that a backup needs': [67478244, 123450564, 5001180, 15001044],
  'the clock of a backup is set back': [226452876],
  'the process of a backup is killed when it has caught up': [6000300, 7000236, 7001124, 8000292, 8000484],
  'the only copy that is to remain does not answer': [1777338798],
  'a copy moves while its branch is being detached': [2256781138],
  'a segment is loaded again between two announcements': [2256786886],
  'the only next member is damaged before it counts as good': [2256787697],
  'log that is not durable fills the memory of nodes before an opening': [1916143046],
  'an encrypted layer is copied to a full disk': [1916143084],
  'all complete copies are damaged while their key is disabled': [2030685853],
  'each verification of a damaged layer delays the flush that its repair needs': [1316665201],
  'the last intact copy of a block falls behind': [1233107214, 3971168178],
  'a writer reads from a node that has missed its opening': [226452828],
  'a restored memtable gives away memory that is not its own': [1053512181],
  'a former member returns to a group': [3100001344, 3100002873],
  'two copies that lack the same log copy each other': [3100008193],
  'a layer is damaged after a merge has read it': [3971178183],
  'a layer is damaged while it is written': [3971180029],
  'small memtables fill the memory of a node': [6001273, 9000175],
  'a node misses the last opening of a volume that has no writer': [179325517],
  'the last check of a backup begins while expired copies are deleted': [4005464484],
  'a key is withdrawn during an opening': [3990508738],
}
