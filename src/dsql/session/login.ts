/** Authenticates a client: the region checks its token, and the catalog whether its principal may use the role. */
import { PASSWORD_REQUEST, readPassword } from '../../engine/postgres/wire/authentication.ts'
import { SqlStateError } from '../rules/errors.ts'
import { ADMIN_ROLE } from '../rules/limits.ts'
import type { ClientConnection } from './client-connection.ts'
import type { EndpointOptions } from './endpoint-options.ts'

/** A token with the session token of a role has 2 to 4 KB. */
export const TOKEN_BYTES_MAX = 16 * 1024

/** @throws SqlStateError if the login is refused */
export async function logIn(
  client: ClientConnection,
  { user, serverName }: { readonly user: string; readonly serverName: string | undefined },
  { checkLogin, processor, catalog }: Pick<EndpointOptions, 'checkLogin' | 'processor' | 'catalog'>,
): Promise<void> {
  client.write(PASSWORD_REQUEST)
  client.flush()
  const decision = await checkLogin({ user, serverName, token: readPassword(await client.read()) })
  if ('refusal' in decision) throw new SqlStateError('accessDenied', { hint: decision.refusal })
  // The role, its mapping or its settings may have been changed through another endpoint just now.
  await processor.catchUp()
  if (user !== ADMIN_ROLE && !(await catalog.mayLogIn(user, decision.principalArns)))
    throw new SqlStateError('roleDenied', {
      hint: `The role "${user}" is not granted to ${decision.principalArns[0]}.`,
    })
}
