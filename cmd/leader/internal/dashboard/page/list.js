// The list of all elections, problems first, and the overview of recent changes.

import { arrange, setChildren } from "./redraw.js"
import { hasShards, isFolded, needsAttention } from "./shards.js"
import { addressOf, clock, latest, openName, rows, staleSince, trouble } from "./state.js"
import { $, age, count, describeEnd, due, formatTime, levels, make, setText } from "./format.js"

const maxListed = 2000 // further elections can be found by searching

// judge returns an election's level (2 problem, 1 warning, 0 healthy, -1 done) and its status text at
// the last good read. The server judges each election; see cmd/leader/internal/report/condition.go.
function judge(row) {
  if (!row.condition) return [1, "not read yet"]
  const { name, severity } = row.condition
  // The row has no room for both "scheduled" and the due time.
  const label = name === "healthy" || name === "scheduled" ? "" : name === "paused" && row.paused ? `paused by ${row.paused}` : name
  const { spread } = row
  if (spread) return [levels[severity], [spread.trouble || label, spread.shares ? `${spread.led} by ${spread.shares}` : spread.led].filter(Boolean).join("; ")]
  const next = !staleSince(row) && (row.repeat ? "repeat due" : row.due && due(row.due))
  // The condition comes first, because a long text is cut off at its end.
  return [name === "done" ? -1 : levels[severity], [label, row.leader || next].filter(Boolean).join(row.leader ? "; " : ", ")]
}

// summarize is like judge, but describes the present.
function summarize(row) {
  const [level, text] = judge(row)
  return staleSince(row) ? [Math.max(level, 1), `unknown; was ${text || row.condition.name}`] : [level, text]
}

// lastInstance returns the leader and its host, or else the instance that last led or ran the job.
function lastInstance({ leader, host, run, before }) {
  return (leader ? [leader, host] : [run?.id, run?.host, before?.leader]).join(" ")
}

const items = new Map() // election name to <li>

function item(row) {
  let li = items.get(row.name)
  if (li?.row === row && li.staleSince === staleSince(row)) return li
  if (!li) {
    li = document.createElement("li")
    li.append(make("a", "", make("b"), make("span"), make("time")))
    li.firstChild.href = addressOf(row.name)
    setText(li.querySelector("b"), row.name)
    items.set(row.name, li)
  }
  const [level, text] = summarize(row)
  li.row = row
  li.staleSince = staleSince(row)
  li.level = level
  li.className = level < 0 ? "done" : ""
  li.firstChild.className = { 1: "warn", 2: "bad" }[level] ?? ""
  setText(li.querySelector("span"), text)
  li.firstChild.title = `${row.name}: ${text}${row.condition?.reason ? `: ${row.condition.reason}` : ""}` // the visible text may be truncated
  li.text = `${row.name} ${text} ${lastInstance(row)} ${row.followers?.join(" ") ?? ""}`.toLowerCase()
  return li
}

export function showList() {
  for (const [name, li] of items) if (!rows.has(name)) { li.remove(); items.delete(name) }
  const all = [...rows.values()].map(item)
  const listed = all.filter(li => !isFolded(li.row))
  const wanted = $("search").value.trim().toLowerCase()
  const found = wanted ? all.filter(li => li.text.includes(wanted)) : listed // a search also finds shards
  const began = li => li.level < 0 ? Date.parse(li.row.run?.began ?? li.row.since) : 0 // finished jobs are sorted newest first
  found.sort((a, b) => b.level - a.level || began(b) - began(a) || (a.row.name < b.row.name ? -1 : 1))
  arrange($("list"), found.slice(0, maxListed))
  for (const link of $("list").querySelectorAll("[aria-current]")) link.removeAttribute("aria-current")
  items.get(openName())?.firstChild.setAttribute("aria-current", "page")
  $("more").hidden = found.length <= maxListed && found.length > 0
  $("more").textContent = found.length ? `and ${count(found.length - maxListed, "more election")}; search to find them` : rows.size ? "No elections match." : ""

  showSummary(listed)
  showAges()
}

// showSummary sums up the listed elections, above the list and in the tab's title.
function showSummary(listed) {
  const total = count(listed.length, "election")
  const isUnknown = Boolean(trouble() || staleSince()) || listed.some(li => li.row.lost)
  const bad = listed.filter(li => li.level === 2).length
  const warnings = listed.filter(li => li.level === 1).length
  let text = `${total}, ${warnings ? count(warnings, "warning") : "all healthy"}`
  if (isUnknown && !rows.size) text = "The elections are unknown."
  else if (staleSince()) text = `${total}, unknown since ${formatTime(staleSince())}`
  else if (isUnknown) text = `${total}, some may be out of date`
  else if (!latest.complete) text = "Loading elections…"
  else if (!rows.size) text = "This store has no elections."
  else if (bad) text = `${bad.toLocaleString("en")} of ${total} ${bad === 1 ? "needs" : "need"} attention`
  setText($("summary"), text)
  $("summary").className = bad || isUnknown ? "bad" : ""
  const mark = document.hidden ? "not updating" : isUnknown ? "unknown" : bad
  document.title = (mark ? `(${mark}) ` : "") + (openName() || "Elections")
}

function showAges() {
  for (const li of $("list").children) {
    if (li.row.since) setText(li.querySelector("time"), age(li.row.since, li.staleSince ?? clock()))
    if (li.row.due) setText(li.querySelector("span"), summarize(li.row)[1])
  }
}

function describeChange({ leader, run, before }) {
  const why = before ? `: ${describeEnd(before.leader, before)}` : ""
  if (leader) return `${leader} became the leader${why}`
  if (!run) return `no leader${why}`
  if (run.failed && before?.by) return describeEnd(run.id, { ...before, result: "interrupted" })
  return `${run.id} ran the job${run.failed ? ", which failed" : ""}`
}

export function showChanges() {
  setText($("changes-title"), staleSince() ? `Changes until ${formatTime(staleSince())}` : "Recent changes")
  const changes = [...rows.values()].filter(row => row.since && (!isFolded(row) || needsAttention(row))).sort((a, b) => a.since < b.since ? 1 : -1).slice(0, 25)
  setChildren($("changes"), changes.map(row => {
    const link = make("a", row.name)
    link.href = addressOf(row.name)
    const li = make("li", "", make("time", formatTime(row.since)), link, make("span", describeChange(row)))
    li.className = summarize(row)[0] === 2 && !hasShards(row) ? "bad" : ""
    return li
  }))
}
