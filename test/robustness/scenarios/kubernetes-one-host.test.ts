// e2e: release, alone

import * as faults from '../faults/kubernetes.ts'
import { runScenario } from '../run.ts'
import { KubernetesRelease, kubernetesProblem } from '../topologies/kubernetes-release.ts'
import { commits, connections, lifecycle, restoredRegion } from '../workloads/kubernetes.ts'

runScenario('one host on Kubernetes', {
  skip: kubernetesProblem(),
  topology: KubernetesRelease.withHosts(1),
  workloads: { commits, connections, lifecycle, restoredRegion },
  faults: [faults.killedPod('shop'), faults.upgrade, faults.reinstallation, faults.lostRegion, faults.growth],
})
