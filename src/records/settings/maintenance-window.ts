/** Maintenance windows: `sun:04:00-sun:04:30`, once a week, in UTC. */

const DAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']
const DAY_MINUTES = 24 * 60
const WEEK_MINUTES = 7 * DAY_MINUTES

const minuteOfWeek = (day: string, hours: string, minutes: string): number =>
  DAYS.indexOf(day) * DAY_MINUTES + Number(hours) * 60 + Number(minutes)

/** @returns false for a malformed window */
export function isInWindow(window: string, now: Date): boolean {
  const [, day1 = '', hours1 = '', minutes1 = '', day2 = '', hours2 = '', minutes2 = ''] =
    /^([a-z]{3}):(\d\d):(\d\d)-([a-z]{3}):(\d\d):(\d\d)$/.exec(window.toLowerCase()) ?? []
  if (day1 === '') return false
  const start = minuteOfWeek(day1, hours1, minutes1)
  const length = (minuteOfWeek(day2, hours2, minutes2) - start + WEEK_MINUTES) % WEEK_MINUTES
  const minute = now.getUTCDay() * DAY_MINUTES + now.getUTCHours() * 60 + now.getUTCMinutes()
  return (minute - start + WEEK_MINUTES) % WEEK_MINUTES < length
}
