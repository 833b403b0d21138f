// The fields of "Leader at". A paste only fills in the date, the time and the zone, and the answer
// is always for those three. The server reads the pasted text; see moment.go.

import { listeningTime } from "./delay.js"
import { $, capitalize, formatTime } from "./format.js"
import { clock, connectedAt, trouble } from "./state.js"
import { abbreviations, instantsOf, latestDate, selectZone, zoneLabel, zoneNamed } from "./zones.js"

// reading is set while the pasted text has not been read. It is {message, corrections} until the
// server has answered, and {message, failedAt} after a failure.
let reading = null
let writtenZone = "" // the zone as the pasted text has it
let isWholeMinute = false // the pasted time has no seconds, and has not been corrected

// assumed has those of "date", "year" and "zone" that come from neither the text nor a correction.
let assumed = new Set()

// The page remembers the chosen zone for times without one, and for each name that is not certain.
const zoneKey = () => `zone ${writtenZone}`.trim()

/** @type {(time: string) => string} */
const withSeconds = time => time.length === "15:04".length ? time + ":00" : time

/**
 * fillIn sets the fields from what the server has found in the text, or clears them.
 * @param {{date?: string, isYearAssumed?: boolean, time?: string, zone?: string}} found
 */
function fillIn({ date = "", isYearAssumed = false, time = "", zone = "" }) {
  writtenZone = zone
  $("date").value = date
  isWholeMinute = time.length === "15:04".length
  $("time").step = time.includes(".") ? "0.001" : "1"
  $("time").value = withSeconds(time)
  const usualZone = zone ? abbreviations[zone] : "UTC"
  selectZone(zoneNamed(zone) || localStorage.getItem(zoneKey()) || usualZone || "")
  assumed = new Set()
  if (!$("date").value) assumed.add("date")
  else if (isYearAssumed) assumed.add("year")
  if (!zoneNamed(zone)) assumed.add("zone")
  updateAssumed()
}

// updateAssumed makes an assumed date follow the time and the zone, and marks the assumed fields.
function updateAssumed() {
  const time = $("time").value
  if (assumed.has("date") && time) $("date").value = latestDate(time, $("zone").value || "UTC", clock())
  $("date").classList.toggle("assumed", Boolean(time) && (assumed.has("date") || assumed.has("year")))
  $("zone").classList.toggle("assumed", Boolean(time) && assumed.has("zone"))
}

/**
 * correctMoment applies the user's change of a field. If the pasted text is still being read, the
 * change waits for it, because the other fields belong to the previous text.
 * @param {string} id
 */
export function correctMoment(id) {
  if (reading?.corrections) {
    reading.corrections.set(id, $(id).value)
    return
  }
  reading = null
  assumed.delete(id)
  if (id === "time") isWholeMinute = false
  if (id === "date") assumed.delete("year")
  if (id === "zone" && !zoneNamed(writtenZone)) localStorage.setItem(zoneKey(), $("zone").value)
  updateAssumed()
}

// readMoment fills in the fields from the pasted text.
export async function readMoment() {
  const text = $("moment").value
  const pending = text.trim() ? { message: "…", corrections: new Map() } : null
  reading = pending
  if (!pending) return fillIn({})
  const result = await send(text)
  if (reading !== pending) return // the user has changed the text again
  reading = null
  fillIn(result)
  for (const [id, value] of pending.corrections) {
    $(id).value = value
    correctMoment(id)
  }
  if (result.message) reading = result
}

// canReadAgain reports whether the server could not be reached for the text, and has since come back.
export const canReadAgain = () => reading?.failedAt <= connectedAt && !trouble()

/** @param {string} text */
async function send(text) {
  try {
    // The text goes in the body, because proxies log URLs, and a line of a log can be confidential.
    const response = await fetch(new URL("moment", location.href), { method: "POST", body: text, signal: AbortSignal.timeout(10_000) })
    if (response.ok) return await response.json()
    const isFromProxy = !response.headers.get("Content-Type")?.startsWith("text/plain")
    if (isFromProxy) return { message: `Cannot read that time: HTTP status ${response.status}`, failedAt: listeningTime() }
    return { message: `Cannot read that time: ${(await response.text()).trim()}` }
  } catch {
    return { message: "Cannot read that time, because the dashboard server is not responding.", failedAt: listeningTime() }
  }
}

// describeAssumed returns a sentence that says which values were assumed, or "".
function describeAssumed() {
  const values = {
    date: `the date is ${$("date").value}`,
    year: `the year is ${$("date").value.slice(0, 4)}`,
    zone: `${writtenZone ? `"${writtenZone}" means` : "the zone is"} ${zoneLabel($("zone").value)}`,
  }
  return assumed.size ? `Assumed: ${[...assumed].map(name => values[name]).join(", and ")}. You can correct that above.` : ""
}

/**
 * moment returns the first and the last millisecond that the fields stand for, the words for them,
 * and notes on how they were read. It returns a message instead if a field is missing, and null if
 * the user has entered nothing.
 * @returns {?{from?: number, to?: number, when?: string, notes?: string[], message?: string}}
 */
export function moment() {
  if (reading) return reading
  const date = $("date").value
  const time = withSeconds($("time").value) // a browser may omit seconds that are 0
  const zone = $("zone").value
  if (!date && !time) return null
  if (!date || !time) return { message: `Complete the ${date ? "time" : "date"}.` }
  if (!zone) return { message: `The page cannot tell what the "${writtenZone}" after the time means. Choose the zone above.` }
  const [first, second] = instantsOf(date, time, zone)
  if (!first) return { message: `${date} ${time} does not exist in ${zone}, because the clocks were put forward.` }
  const length = isWholeMinute ? 60_000 : { 8: 1000, 10: 100, 11: 10 }[time.length] ?? 1 // the unit of the last digit
  const from = first.at
  const to = from + length - 1
  const notes = [
    second && `The clocks showed that time twice. For the second time, choose the zone ${zoneLabel(second.offset)}.`,
    describeAssumed(),
  ]
  const utc = length <= 1000 ? `at ${formatTime(from)} UTC` : `from ${formatTime(from)} to ${formatTime(to)} UTC`
  const when = first.offset === "+00:00" ? capitalize(utc) : `At ${date} ${time} in ${zoneLabel(zone)}, that is, ${utc}`
  return { from, to, when, notes: notes.filter(Boolean) }
}

fillIn({})
