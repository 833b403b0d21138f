// Parses the text of the "Leader at" field.

import { clock } from "./state.js"
import { pad2 } from "./format.js"

const day = 86_400_000
const months = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]

const time = /(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d(?:[.,]\d+)?))?(?!:?\d|[.,]\d| ?[ap]\.?m\b)/.source
const offset = /(?<!Z) ?(?<sign>[+-])(?<offsetHours>0\d|1[0-4]|(?<=(?:UTC|GMT).)\d)(?::?(?<offsetMinutes>\d\d))?\b(?!\.\d)/.source
const zone = String.raw`(?<utc>Z\b| ?(?:UTC|GMT)\b)?(?:${offset})?`

// A timestamp with a date can be anywhere in a line of a log. A time alone must be the whole text, or
// start a line of leader watch, because it could otherwise belong to a form of date that is not known here.
const timestamps = [
  String.raw`\b(?<year>\d{4})[-/](?<month>\d\d)[-/](?<date>\d\d)[T ]${time}${zone}`,
  String.raw`\b(?<monthName>${months.join("|")}) +(?<date>\d\d?) ${time}${zone}(?: (?<year>20\d\d)\b)?`,
  String.raw`^${time}${zone}(?:$|(?<=Z) )`,
].map(source => new RegExp(source, "i"))

// Unlike an address with a port, a time of day has an hour and a minute that are in range.
const timeOfDay = /(?<!\d)(?:[01]?\d|2[0-3]):[0-5]\d(?!\d)/

// timeFieldOf returns the time field of a line in JSON, where the message can come first. It returns
// undefined if there is none, or if the JSON is only part of a line that starts with a timestamp.
function timeFieldOf(text) {
  const [beforeJSON] = text.split("{")
  if (timeOfDay.test(beforeJSON)) return undefined
  return text.match(/"(?:time|ts|@?timestamp|T)": ?"?([^"]*)/)?.[1]
}

// parseMoment returns the time in ms, which is NaN if it cannot be read, and whether the text has a
// time zone. The zone defaults to UTC. Without a date or a year, it returns the most recent such time.
export function parseMoment(text) {
  const line = timeFieldOf(text) ?? text.trim()
  // Only the first time of day counts, because a log's message can contain further timestamps.
  const isFirst = match => match && !timeOfDay.test(line.slice(0, match.index))
  const found = timestamps.map(form => line.match(form)).find(isFirst)?.groups
  if (!found) return { at: NaN }
  const { year, monthName, date, hour, minute, second = "00", sign, offsetHours, offsetMinutes = "00", utc } = found
  const month = found.month ?? months.indexOf(monthName?.toLowerCase()) + 1
  const suffix = sign ? `${sign}${pad2(offsetHours)}:${offsetMinutes}` : "Z"
  const on = calendarDate => Date.parse(`${calendarDate}T${pad2(hour)}:${minute}:${second.replace(",", ".")}${suffix}`)
  const inYear = n => on(`${n}-${pad2(month)}-${pad2(date)}`)
  const hasZone = Boolean(sign || utc)
  if (year) return { at: inYear(year), hasZone }
  const tomorrow = new Date(clock() + day) // which is today in some zones
  if (monthName) {
    const at = inYear(tomorrow.getUTCFullYear())
    return { at: at <= tomorrow ? at : inYear(tomorrow.getUTCFullYear() - 1), hasZone }
  }
  const at = on(tomorrow.toISOString().slice(0, 10))
  return { at: at - Math.ceil((at - clock()) / day) * day, hasZone }
}
