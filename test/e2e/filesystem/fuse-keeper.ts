/**
 * `node test/e2e/filesystem/fuse-keeper.ts PATH SERVER [ARGUMENT ...]`: runs a `DescriptorKeeper` in a process of its own. SIGTERM
 * stops it. Its servers have `FUSE_PLACE=PATH` in their environment, which identifies them.
 */
import { DescriptorKeeper } from '../../../src/fuse/descriptor-keeper.ts'

const [path = '', ...server] = process.argv.slice(2)
const env = { ...process.env, FUSE_PLACE: path }
const keeper = await DescriptorKeeper.start({ path, command: [process.execPath, ...server], env, quiet: true })
process.on('SIGTERM', () => void keeper.stop())
await keeper.ended
