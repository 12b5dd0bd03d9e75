/** Tells users why a start takes long: an engine is being downloaded. */
import { existsSync, readdirSync } from 'node:fs'
import { enginesFolder } from './engines-folder.ts'
import { TEMPORARY } from './installation-folder.ts'

const CHECK_MS = 1000
const REPORT_EVERY = 10

const isInstalling = (home: string): boolean => {
  const folder = enginesFolder(home)
  return existsSync(folder) && readdirSync(folder).some((name) => name.startsWith(TEMPORARY))
}

/** @returns a function that ends the reports */
export function reportInstallations(home: string, say: (line: string) => void): () => void {
  let seconds = 0
  const timer = setInterval(() => {
    if (!isInstalling(home)) return
    if (seconds % REPORT_EVERY === 0) {
      const since = seconds === 0 ? 'this happens once for each version' : `${seconds} s so far`
      say(`downloading and preparing the database engine (${since})`)
    }
    seconds++
  }, CHECK_MS).unref()
  return () => clearInterval(timer)
}
