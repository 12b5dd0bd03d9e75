/** The gauge of `/metrics` for the expiry of certificates. */
import { Gauge, Registry } from 'prom-client'
import type { CertificateExpiry } from '../control/certificate-upkeep.ts'

export function formatCertificateMetrics(certificates: readonly CertificateExpiry[]): Promise<string> {
  const registry = new Registry()
  const gauge = new Gauge({
    name: 'borealis_certificate_expiry_timestamp_seconds',
    help: 'When a CA that is in use expires, or the certificate that an instance was last given.',
    labelNames: ['kind', 'name'],
    registers: [registry],
  })
  for (const { kind, name, untilMs } of certificates) gauge.set({ kind, name }, Math.floor(untilMs / 1000))
  return registry.metrics()
}
