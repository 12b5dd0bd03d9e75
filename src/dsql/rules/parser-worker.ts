/** The thread that parses long texts. It answers in the order of the requests. */
import { parentPort } from 'node:worker_threads'
import { loadParser, parseText } from './parse-text.ts'

await loadParser()
parentPort?.on('message', (text: string) => parentPort?.postMessage(parseText(text)))
