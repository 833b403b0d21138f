// Who led when, as a bar and as a table.

import { clock, history, isJob, status } from "./told.js"
import { $, ended, make, say, span, time } from "./words.js"

export function showHistory() {
  if (!history || !status) return
  if ($("history").of !== history) showTable()
  showTimeline()
}

// forgetMoment is for another election.
export function forgetMoment() {
  picked = ""
  $("moment").value = ""
}

function showTable() {
  if ($("history").of?.election !== history.election) showLatest()
  $("history").of = history
  const gaps = history.terms.filter(t => t.vacancySeconds >= 1 && !isJob())
  const events = [
    ...history.terms.map(t => ({ at: Date.parse(t.began ?? t.ended), term: t })),
    ...history.orders.map(o => ({ at: Date.parse(o.at), text: ordered(o) })),
    ...gaps.map(t => ({ at: Date.parse(t.began) - t.vacancySeconds * 1000, text: `nobody led for ${span(t.vacancySeconds * 1000)}`, kind: "bad" })),
  ].sort((a, b) => b.at - a.at)
  $("history").replaceChildren(...events.map(({ at, term, text, kind }) => {
    const row = make("tr", "", make("td", at ? time(at) : "?"))
    if (term) {
      row.className = term.failed || ["expired", "died", "deposed", "failed", "stuck"].includes(term.reason) ? "bad" : ""
      row.append(make("td", term.id + (term.host && term.host !== term.id ? ` on ${term.host}` : "")),
        make("td", term.durationSeconds != null ? span(term.durationSeconds * 1000) : term.ended ? "?" : "still"),
        make("td", term.result ? term.result : term.ended ? ended("", term.reason, term.by).trim() : status.leader?.term === term.term ? "leads" : "not known"))
    } else {
      row.className = kind ?? "order"
      row.append(make("td", text))
      row.lastChild.colSpan = 3
    }
    return row
  }))
}

function ordered({ by, kind, to, forSeconds }) {
  if (kind === "step-down") return `${by} asked the leader to step down${to ? ` in favour of ${to}` : ""}`
  if (kind === "pause") return `${by} paused elections${forSeconds ? ` for ${span(forSeconds * 1000)}` : ""}`
  return kind === "resume" ? `${by} resumed elections` : kind + (by ? `, by ${by}` : "") // of a later version
}

// showLatest has the timeline begin before the last changes.
function showLatest() {
  const began = history.terms.slice(0, 4).findLast(t => t.began)?.began
  const fits = [...$("range").options].find(o => o.value * 900 > clock() - Date.parse(began ?? 0))
  $("range").value = (fits ?? $("range").options[4]).value
}

// spans are the terms and the gaps between them, the oldest first.
function spans() {
  const now = clock(), found = []
  const terms = history.terms.filter(t => t.began).reverse()
  terms.forEach((t, i) => {
    const from = Date.parse(t.began), leads = status.leader?.term === t.term
    const to = t.ended ? Date.parse(t.ended) - t.drainedSeconds * 1000 : now
    const next = terms[i + 1]
    const doubt = t.reason === "expired" ? Math.max(from, to - status.ttlSeconds * 1000) : to
    if (t.result) {
      found.push({ from, to, kind: t.failed ? "failed" : "run", label: t.id, text: `${ended(t.id, "", "", t.result)}, at ${time(from)}, in ${span(to - from)}.` })
      return
    }
    found.push({ from, to: doubt, kind: t.ended || leads ? "led" : "doubt", label: t.id, text: `${t.id} led from ${time(from)} ${t.ended ? `to ${time(to)}` : leads ? "on, and still does" : "on. It did not renew its lease; when that ended, Redis does not tell"}. Term ${t.term}.` })
    if (!t.ended || isJob()) return
    const until = next ? Date.parse(next.began) : status.leader ? null : now
    if (until === null || until <= doubt) return
    const why = ended(t.id, t.reason, t.by, t.result)
    found.push({ from: doubt, to: until, kind: until - doubt < 1000 ? "brief" : "gap", label: "",
      text: t.reason === "expired" ? `Nobody led for up to ${span(until - doubt)}, before ${time(until)}: ${why}.` : `Nobody led for ${span(until - doubt)}, from ${time(doubt)}: ${why}.` })
  })
  return found
}

// momentOf reads a time as people write it, and as logs do. Without a zone it is UTC, without a
// day the last time that it was so late.
function momentOf(text) {
  const [, day, hour, zone] = text.trim().match(/^(?:(\d{4}-\d\d-\d\d)[T ])?(\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(Z|UTC|[+-]\d\d:?\d\d)?$/) ?? []
  if (!hour) return NaN
  const at = Date.parse(`${day ?? new Date(clock()).toISOString().slice(0, 10)}T${hour.replace(",", ".")}${zone?.replace("UTC", "Z") ?? "Z"}`)
  return day || at <= clock() ? at : at - 86_400_000
}

let picked = "" // the key of the span that was chosen

function showTimeline() {
  const all = spans(), first = all[0]?.from ?? 0, around = momentOf($("moment").value)
  const end = Math.min(clock(), around ? around + $("range").value * 500 : Infinity)
  const start = Math.max(end - $("range").value * 1000, Math.min(first, around || first))
  const place = at => (Math.min(Math.max(at, start), end) - start) / (end - start) * 100
  $("timeline").replaceChildren(...all.filter(s => s.to >= start && s.from <= end).map(s => {
    const width = place(s.to) - place(s.from)
    const node = make("div", width > 4 ? s.label : "")
    node.id = s.kind + s.from
    node.className = s.kind
    node.text = s.text
    node.setAttribute("role", "option")
    node.setAttribute("aria-label", s.label || "nobody") // all of it is read from "picked"
    node.style.left = s.kind === "led" ? place(s.from) + "%" : `min(${place(s.from)}%, 100% - 5px)` // also a short gap is seen
    node.style.width = width + "%"
    return node
  }))
  if (around) {
    const mark = make("i")
    mark.style.left = place(around) + "%"
    $("timeline").append(mark)
  }
  showAxis(start, end, place)
  pick(document.getElementById(picked))
}

// showAxis marks full minutes, hours or days, some five of them.
function showAxis(start, end, place) {
  const step = [1, 5, 15, 60, 240, 1440].find(minutes => (end - start) / minutes <= 420_000) * 60_000
  const marks = []
  for (let at = Math.ceil(start / step) * step; place(at) < 94; at += step) { // there must be room for its text
    const day = at % 86_400_000 === 0
    const mark = make("span", day ? new Date(at).toLocaleDateString("en", { month: "short", day: "numeric", timeZone: "UTC" }) : time(at).slice(-8, -3))
    mark.style.left = place(at) + "%"
    marks.push(mark)
  }
  $("axis").replaceChildren(...marks)
}

function pick(node) {
  for (const other of $("timeline").querySelectorAll("[role=option]")) other.setAttribute("aria-selected", other === node)
  if (node) $("timeline").setAttribute("aria-activedescendant", picked = node.id)
  else $("timeline").removeAttribute("aria-activedescendant")
  say($("picked"), node?.text ?? (momentOf($("moment").value) ? "The store does not remember who led then." : `Red: ${isJob() ? "the run failed" : "nobody led"}. Point at a bar, or use the arrow keys.`))
}

// pickMoment answers who led at the time that somebody has typed.
function pickMoment() {
  const around = momentOf($("moment").value)
  const then = history && status && spans().findLast(s => s.from <= around && around <= s.to)
  picked = then ? then.kind + then.from : ""
  showHistory()
}

$("range").addEventListener("change", showHistory)
$("moment").addEventListener("input", pickMoment)

$("timeline").addEventListener("pointerover", e => e.target.text && pick(e.target))
$("timeline").addEventListener("keydown", e => {
  const nodes = [...$("timeline").querySelectorAll("[role=option]")]
  const at = nodes.findIndex(node => node.ariaSelected === "true")
  const to = { ArrowLeft: at < 0 ? nodes.length - 1 : at - 1, ArrowRight: at + 1, Home: 0, End: nodes.length - 1 }[e.key]
  if (to === undefined) return
  e.preventDefault()
  pick(nodes[Math.min(Math.max(to, 0), nodes.length - 1)])
})
