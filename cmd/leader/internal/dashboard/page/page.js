import { showElection, showLease } from "./election.js"
import { forgetMoment, showHistory } from "./history.js"
import { showAges, showChanges, showList } from "./list.js"
import { showShards } from "./shards.js"
import { showSteering, takeToken } from "./steering.js"
import { clock, latest, listen, openName, silentSince } from "./told.js"
import { $, say, time } from "./words.js"

function show() {
  if (!latest) return
  const name = openName()
  $("overview").hidden = Boolean(name)
  $("election").hidden = !name
  document.body.classList.toggle("open", Boolean(name))
  say($("place"), latest.place)
  showList()
  if (name) {
    showElection()
    showShards()
    showHistory()
    showSteering()
  } else {
    showChanges()
  }
  tick()
}

// tick shows what changes by itself.
function tick() {
  const silent = silentSince()
  const trouble = silent ? "leader dashboard does not answer" : latest?.trouble
  $("trouble").hidden = !trouble
  say($("trouble"), trouble ? `${trouble}. What you see is from ${time(silent ?? latest.since)}.` : "")
  document.body.classList.toggle("stale", Boolean(trouble))
  if (!latest) return
  say($("clock"), new Date(clock()).toISOString().slice(11, 19) + " UTC")
  showLease()
}

window.addEventListener("hashchange", () => {
  takeToken()
  forgetMoment()
  listen(show)
  show()
  if (openName()) $("name").focus()
})
document.addEventListener("visibilitychange", () => {
  listen(show)
  show()
})
$("search").addEventListener("input", show)

document.addEventListener("keydown", e => {
  if (e.key === "/" && !e.target.matches("input, select")) {
    e.preventDefault()
    $("search").focus()
  }
  if (!e.target.closest("nav") || !["ArrowDown", "ArrowUp"].includes(e.key)) return
  const li = e.target.closest("li")
  const to = e.key === "ArrowDown" ? (li ? li.nextSibling : $("list").firstChild) : li?.previousSibling
  e.preventDefault()
  ;(to?.firstChild ?? $("search")).focus()
})

setInterval(tick, 250)
setInterval(showAges, 5000)
takeToken()
listen(show)
