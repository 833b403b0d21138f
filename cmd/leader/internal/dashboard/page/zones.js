// The time zones of "Leader at". A zone is "UTC", an offset such as "+01:00", or a name such as
// "Europe/Berlin", whose rules come from the browser.

import { $ } from "./format.js"

const day = 86_400_000

// The usual meanings of the abbreviations that are common in logs. CST and IST have none.
export const abbreviations = {
  WET: "+00:00", WEST: "+01:00", BST: "+01:00", CET: "+01:00", CEST: "+02:00", EET: "+02:00", EEST: "+03:00",
  MSK: "+03:00", JST: "+09:00", KST: "+09:00", AEST: "+10:00", AEDT: "+11:00", NZST: "+12:00", NZDT: "+13:00",
  EDT: "-04:00", EST: "-05:00", CDT: "-05:00", MDT: "-06:00", MST: "-07:00", PDT: "-07:00", PST: "-08:00",
}

/** @type {(zone: string) => boolean} */
const isOffset = zone => /^[+-](0\d|1[0-4]):[0-5]\d$/.test(zone)

/** @type {(zone: string) => string} */
export const zoneLabel = zone => isOffset(zone) ? "UTC" + zone : zone

/**
 * zoneNamed returns the zone that the text in a timestamp stands for, or "" if that is not certain.
 * @param {string} text
 * @returns {string}
 */
export function zoneNamed(text) {
  if (["UTC", "GMT", "Z"].includes(text)) return "UTC"
  if (isOffset(text)) return text
  if (!text.includes("/")) return ""
  try {
    return new Intl.DateTimeFormat("en", { timeZone: text }).resolvedOptions().timeZone
  } catch {
    return ""
  }
}

/**
 * offsetAt returns a zone's offset at an instant, such as "+01:00".
 * @param {string} zone
 * @param {number} at
 * @returns {string}
 */
function offsetAt(zone, at) {
  if (isOffset(zone)) return zone
  const text = new Date(at).toLocaleString("en", { timeZone: zone, timeZoneName: "longOffset" })
  return text.split("GMT")[1].replace("\u2212", "-") || "+00:00"
}

/**
 * instantsOf returns when the clocks of a zone showed a date and a time, oldest first. Around a change
 * to or from daylight saving time, there can be no such instant, or two.
 * @param {string} date
 * @param {string} time
 * @param {string} zone
 * @returns {Array<{at: number, offset: string}>}
 */
export function instantsOf(date, time, zone) {
  const near = Date.parse(date + "T12:00Z")
  const offsets = new Set([offsetAt(zone, near - 2 * day), offsetAt(zone, near + 2 * day)])
  const instants = [...offsets].map(offset => ({ at: Date.parse(`${date}T${time}${offset}`), offset }))
  return instants.filter(({ at, offset }) => !Number.isNaN(at) && offsetAt(zone, at) === offset)
}

/**
 * latestDate returns the most recent date on which the clocks of a zone showed a time.
 * @param {string} time
 * @param {string} zone
 * @param {number} now
 * @returns {string}
 */
export function latestDate(time, zone, now) {
  const dates = [1, 0, -1, -2].map(days => new Date(now + days * day).toISOString().slice(0, 10))
  return dates.find(date => instantsOf(date, time, zone)[0]?.at <= now) ?? dates[1]
}

/**
 * selectZone shows a zone in the field, and adds an option for it if there is none.
 * @param {string} zone
 */
export function selectZone(zone) {
  $("zone").value = zone
  if ($("zone").value !== zone) $("zone").add(new Option(zoneLabel(zone), zone, false, true))
}

const wholeHours = Array.from({ length: 27 }, (_, i) => `${i < 12 ? "-" : "+"}${String(Math.abs(i - 12)).padStart(2, "0")}:00`)
const ownZone = new Intl.DateTimeFormat().resolvedOptions().timeZone
const offered = new Set(["UTC", ownZone, ...wholeHours, ...Intl.supportedValuesOf("timeZone")])
const prompt = new Option("Choose a zone", "")
prompt.disabled = true
$("zone").append(prompt, ...[...offered].map(zone => new Option(zoneLabel(zone), zone)))
