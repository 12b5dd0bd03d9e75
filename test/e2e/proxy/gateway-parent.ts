/** Starts a gateway like a region does, sends it its endpoints, prints its process id, and waits to be killed. */
import { Daemon } from '../../../src/ipc/daemon.ts'

const [program = '', control = '', log = '', endpoints = '[]'] = process.argv.slice(2)

const daemon = await Daemon.start([process.execPath, program, '--control', control], log, {
  socket: control,
  onMessage: (message) => process.stdout.write(`${JSON.stringify({ ...daemon.identity, message })}\n`),
  onGone: (why) => process.stderr.write(`${why}\n`),
})
daemon.send({ do: 'endpoints', endpoints: JSON.parse(endpoints) })
setInterval(() => {}, 1000)
