import { UserError } from '../../system/user-error.ts'

/** Whether `demo` and the clusters of `cluster create` get Performance Insights. @throws UserError */
export function wantsInsights(): boolean {
  const given = process.env.BOREALIS_INSIGHTS || 'on'
  if (given !== 'on' && given !== 'off') throw new UserError('BOREALIS_INSIGHTS must be on or off')
  return given === 'on'
}
