import { tickInterval } from "./delay.js"
import { showElection, showLease } from "./election.js"
import { clearSelection, showHistory } from "./history.js"
import { showChanges, showList } from "./list.js"
import { showShards } from "./shards.js"
import { leaveElection, showAdminActions, takeToken } from "./admin.js"
import { clock, latest, listen, openName, reopenIfSilent, staleSince, trouble } from "./state.js"
import { $, capitalize, formatTime, setText } from "./format.js"

/** @type {() => string} */
const freshness = () => `${staleSince()} ${trouble()}`

let shownFreshness = "" // how current the data was at the last redraw

function show() {
  shownFreshness = freshness()
  showWarning()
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
  showClocks()
}

function warning() {
  if (!trouble()) return ""
  const cause = capitalize(trouble())
  if (staleSince()) return `${cause}. Showing data from ${formatTime(staleSince())}; everything after that is unknown.`
  return latest?.read ? `${cause}.` : `${cause}. No data has been read.`
}

function showWarning() {
  $("trouble").hidden = !warning()
  setText($("trouble"), warning())
  document.body.classList.toggle("stale", Boolean(staleSince()))
}

function showClocks() {
  setText($("clock"), new Date(clock()).toISOString().slice(11, 19) + " UTC")
  showLease()
}

// tick updates the parts of the page that change with time alone. Data becomes stale without any
// message from the server, so the whole page is redrawn when that happens.
function tick() {
  reopenIfSilent(show)
  if (freshness() !== shownFreshness) show()
  else if (latest) showClocks()
  if ($("dialog").open) showAdminActions() // which names the end of a pause that would start now
}

window.addEventListener("hashchange", () => {
  takeToken()
  clearSelection()
  leaveElection()
  listen(show)
  show()
  $("detail").scrollTop = 0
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

// On a narrow screen, the page scrolls under the notices, which must not cover the focused control.
new ResizeObserver(() => {
  const notices = $("notices").getBoundingClientRect()
  document.documentElement.style.scrollPaddingTop = notices.height + "px"
  const focused = document.activeElement.closest("nav *, main *")
  const box = focused?.getBoundingClientRect()
  if (box?.top >= 0 && box.top < notices.bottom) focused.scrollIntoView({ block: "nearest" })
}).observe($("notices"))

setInterval(tick, tickInterval)
setInterval(show, 5000) // for ages and the timeline
takeToken()
listen(show)
