// What things are called, and how they get into the page: by textContent alone.

import { clock } from "./told.js"

export const $ = id => document.getElementById(id)

// shown is a text without the characters in names that would turn our own words round.
const shown = text => String(text).replace(/[\u202a-\u202e\u2066-\u2069]/g, "\ufffd")

export function make(tag, text = "", ...children) {
  const node = document.createElement(tag)
  node.textContent = shown(text)
  node.append(...children)
  return node
}

// say changes a text only if it is another, so that nobody is read the same twice.
export function say(node, text) {
  if (node.textContent !== shown(text)) node.textContent = shown(text)
}

const two = n => String(n).padStart(2, "0")

export function time(at) {
  const t = new Date(at), text = t.toISOString()
  const today = text.slice(0, 10) === new Date(clock()).toISOString().slice(0, 10)
  return (today ? "" : text.slice(0, 10) + " ") + text.slice(11, 19)
}

export function span(ms) {
  const s = Math.max(0, ms) / 1000
  if (s > 0 && s < 1) return Math.round(s * 1000) + " ms"
  if (s < 10) return Number(s.toFixed(1)) + " s"
  if (s < 60) return Math.floor(s) + " s"
  if (s < 3600) return Math.floor(s / 60) + " min"
  if (s < 172800) return Math.floor(s / 3600) + " h " + two(Math.floor(s / 60) % 60) + " min"
  return Math.floor(s / 86400) + " days"
}

export const age = at => span(Math.floor((clock() - Date.parse(at)) / 1000) * 1000)
export const count = (n, what) => n.toLocaleString("en") + " " + what + (n === 1 ? "" : "s")

// ended says why a term ended, or how a run of a job did.
export function ended(who, reason, by, result) {
  if (result) return `${who} ran the job: ${result}`
  const words = {
    "expired": "did not renew its lease", "died": "died", "deposed": "lost its lease", "finished": "finished its work", "resigned": "gave the lead up",
    "failed": "failed: its work returned an error or panicked", "stopped": "was stopped", "stepped down": "stepped down",
    "stuck": "was stuck: its work gave no sign of life", "given back": "was elected too late to lead",
  }
  return `${who} ${words[reason] ?? reason ?? "ended"}${by ? `, asked by ${by}` : ""}`
}
