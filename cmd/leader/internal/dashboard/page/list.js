// All elections, what is wrong first; and what has changed last.

import { hasShards, isFolded, needsAttention, spreadOf } from "./shards.js"
import { addressOf, latest, openName, rows } from "./told.js"
import { $, age, count, ended, make, say, time } from "./words.js"

const mostShown = 2000 // elections in the list; one searches for the others

// standing is what the list says of an election: how bad that is (2 wrong, 1 look at it, 0
// fine, -1 done), and in words.
function standing(row) {
  if (row.error) return [2, "can't be read"]
  if (!row.state) return [1, "not known yet"]
  const spread = spreadOf(row)
  if (spread?.trouble) return [2, `${spread.trouble}; ${spread.led} by ${spread.shares || "nobody"}`]
  if (spread) return [row.leader ? 0 : 1, `${row.leader ? "" : "no balancer; "}${spread.led} by ${spread.shares}`]
  if (row.failing) return [2, row.leader ? `${row.leader}, failing` : "failing"]
  if (row.run?.overdue) return [2, row.leader ? `${row.leader} is at it, overdue` : "overdue"]
  if (row.leader) {
    if (row.late) return [1, `${row.leader} is late`]
    if (row.asked) return [1, `${row.leader} steps down`]
    if (row.paused) return [1, `${row.leader}, then paused`]
    return [0, row.leader]
  }
  if (row.state === "paused") return [1, `paused by ${row.paused}`]
  if (row.state !== "vacant") return [1, "nobody yet"]
  if (row.run) return row.run.failed ? [2, "the run failed"] : [-1, "done"]
  return [2, "nobody leads"]
}

const items = new Map() // name to <li>

function item(row) {
  let li = items.get(row.name)
  if (li?.row === row && !hasShards(row)) return li
  if (!li) {
    li = document.createElement("li")
    li.append(make("a", "", make("b"), make("span"), make("time")))
    li.firstChild.href = addressOf(row.name)
    say(li.querySelector("b"), row.name)
    items.set(row.name, li)
  }
  const [level, text] = standing(row)
  li.row = row
  li.level = level
  li.className = level < 0 ? "done" : hasShards(row) ? "whole" : ""
  li.firstChild.className = { 1: "warn", 2: "bad" }[level] ?? ""
  say(li.querySelector("span"), text)
  li.firstChild.title = `${row.name}: ${text}` // of which there may be no room for all
  li.text = (row.name + " " + text + " " + (row.host ?? "")).toLowerCase()
  return li
}

export function showList() {
  for (const [name, li] of items) if (!rows.has(name)) { li.remove(); items.delete(name) }
  const all = [...rows.values()].map(item)
  const listed = all.filter(li => !isFolded(li.row))
  const wanted = $("search").value.trim().toLowerCase()
  const found = wanted ? all.filter(li => li.text.includes(wanted)) : listed // a search also finds shards
  const began = li => li.level < 0 ? Date.parse(li.row.run.began) : 0 // what is done: the latest first
  found.sort((a, b) => b.level - a.level || began(b) - began(a) || (a.row.name < b.row.name ? -1 : 1))
  const shown = new Set(found.slice(0, mostShown))
  for (const li of all) if (!shown.has(li)) li.remove()
  let place = $("list").firstChild
  for (const li of shown) {
    if (li === place) place = place.nextSibling
    else $("list").insertBefore(li, place)
  }
  for (const link of $("list").querySelectorAll("[aria-current]")) link.removeAttribute("aria-current")
  items.get(openName())?.firstChild.setAttribute("aria-current", "page")
  $("more").hidden = found.length <= mostShown && found.length > 0
  $("more").textContent = found.length ? `and ${count(found.length - mostShown, "more")}: search for them` : rows.size ? "None is called so." : ""

  const bad = listed.filter(li => li.level === 2).length
  say($("summary"), !latest.complete ? "Looking for elections…" : !rows.size ? "There is no election in this store."
    : bad ? `${bad.toLocaleString("en")} of ${count(listed.length, "election")} need attention` : `${count(listed.length, "election")}, all in order`)
  $("summary").className = bad ? "bad" : ""
  document.title = (bad ? `(${bad}) ` : "") + (openName() || "Elections")
  showAges()
}

export function showAges() {
  for (const li of $("list").children) if (li.row.since) say(li.querySelector("time"), age(li.row.since))
}

export function showChanges() {
  const changes = [...rows.values()].filter(row => row.since && (!isFolded(row) || needsAttention(row))).sort((a, b) => a.since < b.since ? 1 : -1).slice(0, 25)
  $("changes").replaceChildren(...changes.map(row => {
    const link = make("a", row.name)
    link.href = addressOf(row.name)
    const why = row.before ? `: ${ended(row.before.leader, row.before.reason, row.before.by)}` : ""
    const what = row.leader ? `${row.leader} leads${why}` : row.run ? `${row.before?.leader ?? "somebody"} ran the job${row.run.failed ? ", which failed" : ""}` : `nobody leads${why}`
    const li = make("li", "", make("time", time(row.since)), link, make("span", what))
    li.className = standing(row)[0] === 2 && !hasShards(row) ? "bad" : ""
    return li
  }))
}
