import { showElection, showLease } from "./election.js"
import { clearSelection, showHistory } from "./history.js"
import { showAges, showChanges, showList } from "./list.js"
import { showShards } from "./shards.js"
import { showAdminActions, takeToken } from "./admin.js"
import { clock, latest, listen, openName, silentSince } from "./state.js"
import { $, formatTime, setText } from "./format.js"

function show() {
  if (!latest) return
  const name = openName()
  $("overview").hidden = Boolean(name)
  $("election").hidden = !name
  document.body.classList.toggle("open", Boolean(name))
  setText($("place"), latest.place)
  showList()
  if (name) {
    showElection()
    showShards()
    showHistory()
    showAdminActions()
  } else {
    showChanges()
  }
  tick()
}

// tick updates the parts of the page that change with time alone.
function tick() {
  const silent = silentSince()
  const trouble = silent ? "The dashboard server is not responding" : latest?.trouble
  $("trouble").hidden = !trouble
  setText($("trouble"), trouble ? `${trouble}. Showing data from ${formatTime(silent ?? latest.since)}.` : "")
  document.body.classList.toggle("stale", Boolean(trouble))
  if (!latest) return
  setText($("clock"), new Date(clock()).toISOString().slice(11, 19) + " UTC")
  showLease()
}

window.addEventListener("hashchange", () => {
  takeToken()
  clearSelection()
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
