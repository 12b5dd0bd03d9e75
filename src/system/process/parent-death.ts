/** Keeps a child without a channel to this process from outliving it. */

/** The kernel sends no signal if the parent has exited before `setpriv` asks for one. */
const IF_PARENT_LIVES = '[ "$PPID" = "$0" ] && exec "$@"'

/** Returns the first two arguments of `spawn` for a command that is killed when the calling thread exits. */
export const killedWithParent = (command: readonly string[]): [program: string, args: string[]] => [
  'setpriv',
  ['--pdeathsig', 'KILL', '--', '/bin/sh', '-c', IF_PARENT_LIVES, `${process.pid}`, ...command],
]
