// Parses the text of the "Leader at" field.

import { clock } from "./state.js"
import { pad2 } from "./format.js"

const day = 86_400_000
const months = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]

// The text may be a whole line of a log. No digit may precede the timestamp, apart from syslog's
// priority, because the time of an unknown form of date would otherwise be taken for today's.
const timestamp = new RegExp([
  /^(?:<\d+>1?)?\D*?/,
  /(?:(?<year>\d{4})[-/](?<month>\d\d)[-/](?<date>\d\d)[T ]|(?<monthName>[a-z]{3}) +(?<syslogDate>\d\d?) )?/,
  /(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d(?:[.,]\d+)?))?(?!:?\d|[.,]\d| ?[ap]m\b)/,
  /(?: ?(?<offset>[+-]\d\d)(?::?(?<offsetMinutes>\d\d))?\b|(?<utc>Z\b| ?(?:UTC|GMT)\b(?![+-])))?/,
].map(part => part.source).join(""), "i")

// parseMoment returns the time in ms, which is NaN if it cannot be read, and whether the text has a
// time zone. The zone defaults to UTC. Without a date or a year, it returns the most recent such time.
export function parseMoment(text) {
  const found = text.trim().match(timestamp)?.groups
  if (!found) return { at: NaN }
  const { year, month, date, monthName, syslogDate, hour, minute, second = "00", offset, offsetMinutes = "00", utc } = found
  const zone = offset ? `${offset}:${offsetMinutes}` : "Z"
  const on = calendarDate => Date.parse(`${calendarDate}T${pad2(hour)}:${minute}:${second.replace(",", ".")}${zone}`)
  const hasZone = Boolean(offset || utc)
  if (year) return { at: on(`${year}-${month}-${date}`), hasZone }
  const tomorrow = new Date(clock() + day) // which is today in some zones
  if (monthName) {
    const inYear = n => on(`${n}-${pad2(months.indexOf(monthName.toLowerCase()) + 1)}-${pad2(syslogDate)}`)
    const at = inYear(tomorrow.getUTCFullYear())
    return { at: at <= tomorrow ? at : inYear(tomorrow.getUTCFullYear() - 1), hasZone }
  }
  const at = on(tomorrow.toISOString().slice(0, 10))
  return { at: at - Math.ceil((at - clock()) / day) * day, hasZone }
}
