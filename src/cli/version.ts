/** `borealis --version`. */
import { ownVersion } from '../system/own-version.ts'
import { print } from './output/print.ts'

export const run = async (): Promise<void> => print(`borealis ${ownVersion()}`)
