// Formatting and DOM helpers. Text enters the page only through textContent, never as HTML.

import { clock } from "./state.js"

export const $ = id => document.getElementById(id)

// The CSS class and the rank of each severity.
export const classes = { problem: "bad", warning: "warn", ok: "good" }
export const levels = { problem: 2, warning: 1, ok: 0 }

// sanitize replaces bidirectional control characters, with which a name could reverse the text after it.
const sanitize = text => String(text).replace(/[\u202a-\u202e\u2066-\u2069]/g, "\ufffd")

export function make(tag, text = "", ...children) {
  const node = document.createElement(tag)
  node.textContent = sanitize(text)
  node.append(...children)
  return node
}

// setText replaces only the part of a node's text that has changed, so that screen readers do not
// repeat an unchanged text, and a selection survives when an age next to it changes.
export function setText(node, text) {
  const before = node.textContent, after = sanitize(text)
  if (before === after) return
  if (!after || node.childNodes.length !== 1 || !(node.firstChild instanceof Text)) {
    node.textContent = after
    return
  }
  const shorter = Math.min(before.length, after.length)
  let start = 0, end = 0 // the lengths of the common prefix and suffix
  while (start < shorter && before[start] === after[start]) start++
  while (start + end < shorter && before.at(-1 - end) === after.at(-1 - end)) end++
  node.firstChild.replaceData(start, before.length - start - end, after.slice(start, after.length - end))
}

export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1)

// requester quotes who made an admin request if that is more than a name, as in "alice, ticket 4711".
export const requester = by => by.includes(" ") ? `"${by}"` : by

const pad2 = n => String(n).padStart(2, "0")

export const today = () => new Date(clock()).toISOString().slice(0, 10)

export function formatTime(at) {
  const text = new Date(at).toISOString()
  return (text.startsWith(today()) ? "" : text.slice(0, 10) + " ") + text.slice(11, 19)
}

export function formatDuration(ms) {
  const s = Math.round(Math.max(0, ms)) / 1000
  if (s > 0 && s < 1) return Math.round(s * 1000) + "ms"
  if (s < 60) return Number(s.toFixed(1)) + "s"
  if (s < 3600) return Math.floor(s / 60) + "m" + (s % 60 < 1 ? "" : pad2(Math.floor(s % 60)) + "s")
  if (s < 172800) return Math.floor(s / 3600) + "h" + pad2(Math.floor(s / 60) % 60) + "m"
  return Math.floor(s / 86400) + " days"
}

// formatRoughly is for a duration that keeps changing. It omits the digits that would be out of date.
const formatRoughly = ms => formatDuration(ms - ms % (ms < 60_000 ? 1000 : 60_000))

export const age = (at, until = clock()) => formatRoughly(until - Date.parse(at))
export const due = at => Date.parse(at) > clock() ? `due in ${formatRoughly(Date.parse(at) - clock())}` : `due ${age(at)} ago`
export const count = (n, what) => n.toLocaleString("en") + " " + what + (n === 1 ? "" : "s")

// describeEnd describes why a term ended or, given a result, the outcome of a job's run.
export function describeEnd(who, { reason, detail, by, result }) {
  if (result && reason === "stepped down") return `${who} was interrupted while running the job${by ? `, requested by ${by}` : ""}`
  if (result) return `${who} ran the job: ${result}`
  if (reason === "finished" && detail) return `${who} ran a command that failed: ${detail}`
  const phrases = {
    "expired": "did not renew its lease", "died": "died", "deposed": "lost its lease", "finished": "finished its work", "resigned": "resigned",
    "failed": "failed: its work returned an error or panicked", "stopped": "was stopped", "stepped down": "stepped down",
    "stuck": "was stuck: its work stopped reporting progress", "given back": "received its lease too late to use it",
  }
  return `${who} ${detail ? `${reason}: ${detail}` : phrases[reason] ?? reason ?? "ended"}${by ? `, requested by ${by}` : ""}`
}

// isSplitBrain reports whether a term's leader has found that a later term overlapped its own.
export const isSplitBrain = term => term.reason === "deposed" && term.detail === "two leaders"

// hasLapsed reports whether the store knows only the latest time at which a term can have ended.
export const hasLapsed = term => ["expired", "died"].includes(term.reason)

// earlierByLapse says how long before its recorded end the work of such a term can have stopped.
export const earlierByLapse = "earlier, by up to one lease and any hang"

// describeLength returns the length of a term that has ended.
export const describeLength = term => (hasLapsed(term) ? "at most " : "") + formatDuration(term.durationSeconds * 1000)

// describeGap returns the length of a time without a leader, given its text in leader history.
export const describeGap = gap => gap === "-" ? "an unknown time" : gap.replace("unknown", "an unknown time")
