/** `npm run docs`: writes `docs/use/commands.md` from the definitions of the commands. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { loadSections } from '../src/cli/commands.ts'
import { manualPage } from '../src/cli/usage/manual-page.ts'

writeFileSync(join(import.meta.dirname, '../docs/use/commands.md'), manualPage(await loadSections()))
