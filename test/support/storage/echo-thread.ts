/** A thread with a minimal node (`echo-node.ts`). */
import type { NodePlace, ReadyNode } from '../../../src/storage/zone/node-worker.ts'
import { type NodeThread, startNodeThread } from '../../../src/storage/zone/worker-thread.ts'

export const ECHO_MODULE = new URL('./echo-node.ts', import.meta.url).href

export type EchoThread = ReadyNode & Pick<NodeThread, 'ended' | 'stop'>

export async function startEcho(place: NodePlace): Promise<EchoThread> {
  const thread = await startNodeThread({ zone: 'z', nodes: [place], host: '127.0.0.1', module: ECHO_MODULE })
  return { ...(thread.nodes[0] as ReadyNode), ended: thread.ended, stop: thread.stop }
}
