import type { CommandDefinition } from '../usage/definition.ts'

export const SHELLS = ['bash', 'zsh', 'fish'] as const

export const definition = {
  summary: 'print a script that makes a shell complete commands and names',
  details:
    'The script completes commands, options, paths, and the clusters, instances and snapshots of the running region. It stays valid when Borealis is updated. Create the directory of an example first; for zsh, add it to `fpath` before `compinit`.',
  arguments: [{ name: 'SHELL', text: '`bash`, `zsh` or `fish`', completes: SHELLS }],
  examples: [
    'completion bash > ~/.local/share/bash-completion/completions/borealis',
    'completion zsh > ~/.zfunc/_borealis',
    'completion fish > ~/.config/fish/completions/borealis.fish',
  ],
} as const satisfies CommandDefinition
