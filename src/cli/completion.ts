/**
 * `borealis completion`: prints a script for a shell. The scripts know no command: at each completion they call
 * `borealis __complete WORD...` (`complete-word.ts`), so they stay valid after an update.
 */
import type { Home } from '../host/home/home.ts'
import { UsageError } from '../system/user-error.ts'
import { type definition, SHELLS } from './definitions/completion.ts'
import { print } from './output/print.ts'
import type { Input } from './usage/definition.ts'
import { choiceText } from './usage/suggestion.ts'

const BASH = `_borealis() {
  # Bash splits words at = and : as well. Join the parts that have no space between them.
  local line=\${COMP_LINE:0:COMP_POINT} words=() word i
  for ((i = 0; i <= COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    [[ $i == 0 || $line == [[:space:]]* ]] && words+=('')
    line=\${line#"\${line%%[![:space:]]*}"}
    ((i == COMP_CWORD)) && word=$line
    words[-1]+=$word
    line=\${line#"$word"}
  done
  local kept=\${words[-1]%"$2"}
  COMPREPLY=()
  while IFS=$'\\t' read -r word _; do
    if [[ $word == :path ]]; then compopt -o default 2>/dev/null; else COMPREPLY+=("\${word#"$kept"}"); fi
  done < <("\${words[0]/#\\~/$HOME}" __complete "\${words[@]:1}" 2>/dev/null)
}
complete -F _borealis borealis`

const ZSH = `#compdef borealis
_borealis() {
  local -a lines
  lines=(\${(f)"$(\${~words[1]} __complete "\${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)"})
  if [[ $lines[1] == :path ]]; then
    compset -P '--[^=]#='
    _files
  else
    lines=("\${(@)lines//:/\\\\:}")
    lines=("\${(@)lines/$'\\t'/:}")
    _describe borealis lines
  fi
}
if [[ $funcstack[1] == _borealis ]]; then _borealis "$@"; else compdef _borealis borealis; fi`

const FISH = `function __borealis_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program (string replace -r '^~' $HOME -- $words[1])
    type -q $program; or return
    set -l lines ($program __complete $words[2..] "$current" 2>/dev/null)
    if test "$lines[1]" = :path
        # Arguments of an unknown command are completed as paths.
        complete -C "__borealis_path $current"
    else
        string join \\n -- $lines
    end
end
complete -c borealis -f -a '(__borealis_complete)'`

const SCRIPTS: Readonly<Record<(typeof SHELLS)[number], string>> = { bash: BASH, zsh: ZSH, fish: FISH }

export async function run(_: Home, { positionals: [name] }: Input<typeof definition>): Promise<void> {
  const shell = SHELLS.find((each) => each === name)
  if (shell === undefined) throw new UsageError(`unknown shell ${name}: use ${choiceText(SHELLS)}`)
  print(SCRIPTS[shell])
}
