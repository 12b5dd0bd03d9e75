/** The thread that applies the file server's renewals of the storage lease while the supervisor's main thread gets none. */
import { renewWhenLate } from '../../system/time/lease-thread.ts'
import { readRenewal } from '../failure-detection/lease-board.ts'

export interface BoardRenewal {
  readonly board: number
  /** The epoch that the main thread has accepted. After another one, it has to check that no other writer came in between. */
  readonly epoch: number
}

renewWhenLate<BoardRenewal>((lease, { board, epoch }) => lease.extend(readRenewal(board, epoch)))
