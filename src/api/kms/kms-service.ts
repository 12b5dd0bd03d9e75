/** The Key Management Service. */
import { jsonService } from '../protocols/json-service.ts'

export const kmsService = jsonService('kms', 'TrentService', async () => (await import('./kms-operations.ts')).KMS)
