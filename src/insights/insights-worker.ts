/** The thread in which an agent samples its instances and keeps their histories, so that its own event loop stays free. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { Rpc } from '../ipc/rpc.ts'
import { HostInsights } from './host-insights.ts'

export interface AgentMethods {
  say(notice: string): void
}

const port = parentPort as MessagePort
const insights = new HostInsights(workerData as string, (notice) => agent.notify('say', notice))
const agent: Rpc<HostInsights, AgentMethods> = new Rpc((message) => port.postMessage(message), insights)
port.on('message', (message) => void agent.receive(message))
