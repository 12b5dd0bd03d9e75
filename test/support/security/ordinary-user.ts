/**
 * An ordinary user that mounts in namespaces of its own: the current user, or `nobody` if this process is root. For
 * `nobody`, /dev/fuse gets the permissions that most distributions use, visible only to programs started from here.
 */
import { chownSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inOwnNamespaces } from '../../../src/fuse/own-namespaces.ts'
import { checkHostCannotMount, hostMountCommand, runProgram } from '../filesystem/fuse-mounts.ts'

const NOBODY = 65_534
const FUSE_NUMBER = ['c', '10', '229'] as const
const MOUNT_CHECK = join(import.meta.dirname, '../../../src/fuse/mount-check-main.ts')

const asNobody = (device: string): string[] => [
  'unshare',
  '--mount',
  'sh',
  '-c',
  `mount --bind "$0" /dev/fuse && exec setpriv --reuid ${NOBODY} --regid ${NOBODY} --clear-groups -- "$@"`,
  device,
]

/** Checks from inside a namespace without privileges, which may not permit further namespaces. */
const WITHOUT_NAMESPACES = inOwnNamespaces([
  'sh',
  '-c',
  'echo 0 > /proc/sys/user/max_user_namespaces && exec setpriv --ambient-caps -all -- "$@"',
  'sh',
])

export class OrdinaryUser implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'borealis-user-'))
  readonly #isRoot = process.getuid?.() === 0
  readonly uid = this.#isRoot ? NOBODY : (process.getuid?.() ?? NOBODY)
  /** The command prefix that runs a program as this user. */
  readonly through: readonly string[]

  private constructor() {
    this.through = this.#isRoot ? asNobody(join(this.#folder, 'fuse')) : []
  }

  get throughWithoutNamespaces(): readonly string[] {
    return [...this.through, ...WITHOUT_NAMESPACES]
  }

  /** @returns the user, or one line with the reason why no ordinary user can mount here */
  static async find(): Promise<OrdinaryUser | string> {
    const user = new OrdinaryUser()
    const why = await user.#whyNot()
    if (why === undefined) return user
    user[Symbol.dispose]()
    return why
  }

  async #whyNot(): Promise<string | undefined> {
    if (this.#isRoot) {
      const made = await runProgram('mknod', ['-m', '666', join(this.#folder, 'fuse'), ...FUSE_NUMBER])
      if (made.status !== 0) return made.output.trim()
    }
    const place = join(this.#folder, 'place')
    const inNamespaces = (command: readonly string[]): [string, ...string[]] => {
      const [program = '', ...args] = [
        ...this.through,
        ...['sh', '-c', 'mkdir -p "$0" && exec "$@"', place],
        ...inOwnNamespaces(command),
      ]
      return [program, ...args]
    }
    this.own(this.#folder)
    const [program, ...args] = inNamespaces([process.execPath, MOUNT_CHECK, place])
    const { status, output } = await runProgram(program, args)
    if (status === 0) return undefined
    const reason = `an ordinary user may not mount here: ${output.trim().split('\n').at(-1)}`
    // Another possible cause is a checkout that this user may not read.
    if (await this.#canRun(process.execPath, '--check', MOUNT_CHECK))
      checkHostCannotMount(inNamespaces(hostMountCommand(place)), reason)
    return reason
  }

  async #canRun(...command: readonly string[]): Promise<boolean> {
    const [program = '', ...args] = [...this.through, ...command]
    return (await runProgram(program, args)).status === 0
  }

  /** Makes the user the owner of a folder. */
  own(path: string): void {
    if (this.#isRoot) chownSync(path, this.uid, this.uid)
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
