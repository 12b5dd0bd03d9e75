/** Secrets Manager. */
import { jsonService } from '../protocols/json-service.ts'

export const secretsManagerService = jsonService(
  'secretsmanager',
  'secretsmanager',
  async () => (await import('./secrets-manager-operations.ts')).SECRETS_MANAGER,
)
