/** Certificate authorities: those of the region. */
import { X509Certificate } from 'node:crypto'
import type * as aws from '@aws-sdk/client-rds'
import { AWS_AUTHORITIES, type CertificateAuthority } from '../../../services/certificates/authority.ts'
import { invalidCombination } from '../../errors/api-error.ts'
import { fault } from '../requests/fault.ts'
import type { Call, Operation } from '../requests/operation.ts'
import { applyFilters, paginate } from '../requests/pagination.ts'

/** The authorities that the region has, and those that it creates when they are named. */
export const validAuthorities = ({ authorities }: Call['plane']): string[] => [
  ...new Set([...authorities.list().map(({ id }) => id), ...AWS_AUTHORITIES.keys()]),
]

/**
 * Makes sure that the authority of a request exists. Call this after the other checks, as it may create one.
 * @throws ApiError `CertificateNotFound`
 */
export async function requireAuthority({ plane }: Call, id: string | undefined): Promise<void> {
  if (!id) return
  const valid = validAuthorities(plane)
  if (!valid.includes(id))
    throw fault('CertificateNotFoundFault', `Certificate not found: ${id}. Valid are ${valid.join(', ')}.`)
  await plane.provideAuthority(id)
}

/** An authority for clusters that name none. */
const defaultId = ({ authorities }: Call['plane']): string => authorities.resolve('default').id

function describe({ plane }: Call, { id, certificate }: CertificateAuthority): aws.Certificate {
  const { validFromDate, validToDate, fingerprint } = new X509Certificate(certificate)
  return {
    CertificateIdentifier: id,
    CertificateType: 'CA',
    Thumbprint: fingerprint.replaceAll(':', '').toLowerCase(),
    ValidFrom: validFromDate,
    ValidTill: validToDate,
    CertificateArn: `arn:aws:rds:${plane.region}::cert:${id}`,
    CustomerOverride: id === defaultId(plane) && id !== plane.authorities.list()[0]?.id,
  }
}

export const describeCertificates: Operation<aws.DescribeCertificatesMessage, aws.CertificateMessage> = async (
  input,
  call,
) => {
  const { CertificateIdentifier: name } = input
  await requireAuthority(call, name)
  const all = call.plane.authorities.list()
  const shown = all.filter(({ id }) => name === undefined || id === name).map((each) => describe(call, each))
  const { items, marker } = paginate(applyFilters(shown, input, {}), input, (each) => each.CertificateIdentifier ?? '')
  return { DefaultCertificateForNewLaunches: defaultId(call.plane), Certificates: [...items], Marker: marker }
}

/** Chooses the default authority. Without a choice, it is the oldest. */
export const modifyCertificates: Operation<aws.ModifyCertificatesMessage, aws.ModifyCertificatesResult> = async (
  input,
  call,
) => {
  const { CertificateIdentifier: chosen, RemoveCustomerOverride: isRemoved = false } = input
  const { plane } = call
  if ((chosen === undefined) !== isRemoved)
    throw invalidCombination('Either CertificateIdentifier or RemoveCustomerOverride must be specified.')
  // Other accounts are refused below, and must not change anything before.
  if (!plane.isMember) await requireAuthority(call, chosen)
  plane.setDefaultAuthority(chosen ?? plane.authorities.list()[0]?.id ?? '')
  return { Certificate: describe(call, plane.authorities.resolve('default')) }
}
