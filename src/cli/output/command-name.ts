/** npm's `--global` and the Debian package install below `lib`, and put the command on the PATH. */
const isGlobal = import.meta.dirname.includes('/lib/node_modules/borealis/')

/** How users call this program in the place where it is installed: a clone runs its source, a package compiled code. */
export const COMMAND = import.meta.filename.endsWith('.ts') ? 'bin/borealis' : isGlobal ? 'borealis' : 'npx borealis'
