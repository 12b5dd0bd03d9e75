/** Parses `--address` and `--port` of `borealis host`. */
import { type Machine, PEER_PORT } from '../../host/peers/machine.ts'
import { parseHostAddress } from '../../region/hosts/own-address.ts'
import { parseNumber } from '../input/typed-values.ts'

/** The two ports after it are used too. */
const PORT_RULE = { least: 1, most: 65_533 }

/** @throws UsageError */
export const parseHostPlace = (address: string, port: string | undefined): Pick<Machine, 'address' | 'port'> => ({
  address: parseHostAddress(address.trim()),
  port: port === undefined ? PEER_PORT : parseNumber('--port', port, PORT_RULE),
})
