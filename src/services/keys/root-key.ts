/**
 * The root key, which encrypts the material of all keys. It is in a file, or a command prints it. It is read for each use and
 * erased afterwards, so that keys cannot be used any more when the file is taken away.
 */

import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { linkSync, mkdirSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs'
import { dirname, isAbsolute } from 'node:path'
import { KeyError } from '../../records/sealing/key-error.ts'
import { KEY_BYTES } from '../../system/crypto/sealing.ts'
import { syncDirectory } from '../../system/files/secret-file.ts'
import { decodeUserText } from '../../system/text/user-text.ts'
import { messageOf, UserError } from '../../system/user-error.ts'

export interface RootKey {
  /** @returns the key, which the caller erases @throws KeyError `KeyUnavailableException` */
  read(): Promise<Buffer>
  /** Creates the key, if this kind can; an existing one remains. Called only as long as no key depends on it. */
  create(): void
}

const unavailable = (message: string, cause?: unknown): KeyError =>
  new KeyError('KeyUnavailableException', message, { cause })

const BASE64 = /^[A-Za-z0-9+/]{43}=$/

/** @param text 32 bytes in base64, as `openssl rand -base64 32` prints them */
export function parseRootKey(text: string, source: string): Buffer {
  if (!BASE64.test(text.trim())) throw unavailable(`The root key from ${source} must be ${KEY_BYTES} bytes in base64.`)
  return Buffer.from(text.trim(), 'base64')
}

export class RootKeyFile implements RootKey {
  readonly #path: string
  constructor(path: string) {
    this.#path = path
  }

  async read(): Promise<Buffer> {
    let text: string
    try {
      text = decodeUserText(readFileSync(this.#path))
    } catch (cause) {
      throw unavailable(`The root key cannot be read (${messageOf(cause)}).`, cause)
    }
    return parseRootKey(text, this.#path)
  }

  create(): void {
    const draft = `${this.#path}.${process.pid}`
    try {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 })
      writeFileSync(draft, `${randomBytes(KEY_BYTES).toString('base64')}\n`, { mode: 0o600, flush: true })
      try {
        // Unlike a renamed file, a link never replaces an existing key.
        linkSync(draft, this.#path)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
      }
      unlinkSync(draft)
      syncDirectory(dirname(this.#path))
    } catch (cause) {
      throw unavailable(`The root key cannot be created (${messageOf(cause)}).`, cause)
    }
  }
}

/** A command may ask another service or a person. */
const COMMAND_MS_MAX = 30_000
/** A command may take long, and a client often sends several requests. */
const KEPT_MS = 60_000

export class RootKeyCommand implements RootKey {
  readonly #command: string
  #kept: Promise<Buffer> | undefined

  /** @param command for `/bin/sh` */
  constructor(command: string) {
    this.#command = command
  }

  async read(): Promise<Buffer> {
    this.#kept ??= this.#run()
    return Buffer.from(await this.#kept)
  }

  #run(): Promise<Buffer> {
    const key = new Promise<Buffer>((resolve, reject) => {
      execFile('/bin/sh', ['-c', this.#command], { timeout: COMMAND_MS_MAX }, (error, stdout) => {
        try {
          // The error's message contains the command, and its output may contain the key.
          if (error) throw unavailable(`The command for the root key failed (${error.code ?? error.signal}).`)
          resolve(parseRootKey(stdout, 'the command'))
        } catch (problem) {
          reject(problem)
        }
      })
    })
    key.then(
      (bytes) => {
        setTimeout(() => {
          this.#kept = undefined
          bytes.fill(0)
        }, KEPT_MS).unref()
      },
      () => {
        this.#kept = undefined
      },
    )
    return key
  }

  create(): void {}
}

/** @param ownFile the file that is used when nothing else is configured @throws UserError */
export function configuredRootKey(ownFile: string, env: NodeJS.ProcessEnv = process.env): RootKey {
  const { BOREALIS_ROOT_KEY: file = '', BOREALIS_ROOT_KEY_COMMAND: command = '' } = env
  if (file !== '' && command !== '')
    throw new UserError('BOREALIS_ROOT_KEY and BOREALIS_ROOT_KEY_COMMAND cannot both be set')
  if (command !== '') return new RootKeyCommand(command)
  if (file !== '' && !isAbsolute(file)) throw new UserError('BOREALIS_ROOT_KEY must be an absolute path')
  return new RootKeyFile(file || ownFile)
}
