/** Operations on scheduled actions. */
import type * as aws from '@aws-sdk/client-application-auto-scaling'
import { nextRunMs, type Timing } from '../../services/auto-scaling/action-schedule.ts'
import { putTarget, type ScheduledAction } from '../../services/auto-scaling/scaling-records.ts'
import { optionalDate } from '../calls/dates.ts'
import { refuse } from '../errors/api-error.ts'
import {
  checkLimits,
  describeTarget,
  invalid,
  limitsFrom,
  nameFilter,
  newArn,
  type Operation,
  pageOf,
  parseName,
  targetMembers,
  targetsToDescribe,
  targetToChange,
} from './scaling-request.ts'

/** AWS's limits. */
const ACTIONS_MAX = 200
const TEXT_CHARS_MAX = 1600

function firstRunMs(timing: Timing): number | null {
  const { schedule, timezone = '', startMs = 0, endMs = Number.POSITIVE_INFINITY } = timing
  if (Math.max(schedule.length, timezone.length) > TEXT_CHARS_MAX)
    invalid(`Schedule and Timezone can have at most ${TEXT_CHARS_MAX} characters.`)
  if (endMs <= startMs) invalid('EndTime must be after StartTime.')
  try {
    return nextRunMs(timing, timing.definedMs)
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    invalid(`Invalid Schedule or Timezone: ${error.message}`)
  }
}

/** An action that is replaced keeps what the request does not contain, except for its start and end, as on AWS. */
export const putScheduledAction: Operation<aws.PutScheduledActionRequest> = (input, call) => {
  const target = targetToChange(input, call)
  const name = parseName('ScheduledActionName', input.ScheduledActionName)
  if (/[:/|]|^ | $/.test(name)) invalid('ScheduledActionName must not contain : / |, or begin or end with a space.')
  const before = target.actions.find((each) => each.name === name)
  const others = target.actions.filter((each) => each !== before)
  const limits = input.ScalableTargetAction ? limitsFrom(input.ScalableTargetAction) : (before?.limits ?? {})
  if (Object.keys(limits).length === 0) invalid('ScalableTargetAction needs MinCapacity or MaxCapacity.')
  checkLimits(limits)
  const timing: Timing = {
    schedule: input.Schedule ?? before?.schedule ?? invalid('A new scheduled action needs a Schedule.'),
    timezone: input.Timezone ?? before?.timezone,
    startMs: input.StartTime?.getTime(),
    endMs: input.EndTime?.getTime(),
    definedMs: call.nowMs,
  }
  const action: ScheduledAction = {
    ...{ ...timing, name, limits, nextMs: firstRunMs(timing) },
    arn: before?.arn ?? newArn(call, 'scheduledAction', target.cluster, `scheduledActionName/${name}`),
    createdMs: before?.createdMs ?? call.nowMs,
  }
  if (others.length >= ACTIONS_MAX)
    refuse('LimitExceededException', `A scalable target can have ${ACTIONS_MAX} scheduled actions.`)
  putTarget(call.plane.database, { ...target, actions: [...others, action] })
  return {}
}

export const deleteScheduledAction: Operation<aws.DeleteScheduledActionRequest> = (input, call) => {
  const target = targetToChange(input, call)
  const name = parseName('ScheduledActionName', input.ScheduledActionName)
  const actions = target.actions.filter((each) => each.name !== name)
  if (actions.length === target.actions.length)
    refuse('ObjectNotFoundException', `No scheduled action found for ${describeTarget(target.cluster)}, name: ${name}`)
  putTarget(call.plane.database, { ...target, actions })
  return {}
}

const showAction = (cluster: string, action: ScheduledAction): aws.ScheduledAction => ({
  ...targetMembers(cluster),
  ScheduledActionName: action.name,
  ScheduledActionARN: action.arn,
  Schedule: action.schedule,
  Timezone: action.timezone,
  StartTime: optionalDate(action.startMs),
  EndTime: optionalDate(action.endMs),
  ScalableTargetAction: { MinCapacity: action.limits.min, MaxCapacity: action.limits.max },
  CreationTime: new Date(action.createdMs),
})

export const describeScheduledActions: Operation<
  aws.DescribeScheduledActionsRequest,
  aws.DescribeScheduledActionsResponse
> = (input, call) => {
  const isNamed = nameFilter('ScheduledActionNames', input.ScheduledActionNames)
  const found = targetsToDescribe(input, call).flatMap(({ cluster, actions }) =>
    actions.filter(({ name }) => isNamed(name)).map((action) => ({ cluster, action })),
  )
  const { items, ...rest } = pageOf(found, input, ({ cluster, action }) => `${cluster} ${action.name}`)
  return { ScheduledActions: items.map(({ cluster, action }) => showAction(cluster, action)), ...rest }
}
