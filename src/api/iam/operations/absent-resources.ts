/** Lists of resource types that this region does not have. Tools ask for them in inventories, and before they delete a user. */
import { type IamOperation, identityNamed } from '../requests/iam-call.ts'

const emptyList =
  (list: string): IamOperation<{ readonly UserName?: string }, object> =>
  ({ UserName: user }, call) => {
    if (user !== undefined) identityNamed(call, 'user', user)
    return { [list]: [], IsTruncated: false }
  }

export const listAccountAliases = emptyList('AccountAliases')
export const listInstanceProfiles = emptyList('InstanceProfiles')
export const listMFADevices = emptyList('MFADevices')
export const listOpenIDConnectProviders = emptyList('OpenIDConnectProviderList')
export const listSAMLProviders = emptyList('SAMLProviderList')
export const listSSHPublicKeys = emptyList('SSHPublicKeys')
export const listServerCertificates = emptyList('ServerCertificateMetadataList')
export const listServiceSpecificCredentials = emptyList('ServiceSpecificCredentials')
export const listSigningCertificates = emptyList('Certificates')
export const listVirtualMFADevices = emptyList('VirtualMFADevices')
