/** Answers the requests of `BackupOperations` with the settings and engines of this host. */
import { engineNamed } from '../engine/engines.ts'
import { runFolder } from '../instance/resources/instance-folder.ts'
import { type Home, instanceFolder } from './home/home.ts'
import type { BackupOperations } from './interface/backup-operations.ts'
import type { Handlers } from './interface/host-agent.ts'
import { checkBackupStore } from './store-check/store-check.ts'

export const backupOperations = (home: Home): Handlers<keyof BackupOperations> => ({
  checkBackupStore,
  checkIntegrity: ({ name, engine, port }) =>
    engineNamed(engine).checkIntegrity(runFolder(instanceFolder(home, name)), port),
})
