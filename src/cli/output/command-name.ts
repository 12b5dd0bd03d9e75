/** How users call this program in the place where it is installed: a clone runs its source, a package compiled code. */
export const COMMAND = import.meta.filename.endsWith('.ts') ? 'bin/borealis' : 'npx borealis'
