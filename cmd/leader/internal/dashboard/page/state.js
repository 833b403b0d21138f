// The state received from the server: the list of elections in `rows`, and the open election's
// `status` and `history`, with the JSON field names of leader status and leader history.

import { listeningTime } from "./delay.js"

// Times are in ms. The server reads the store twice a second, and reports that every second.
const staleAfter = 3000
const silenceTimeout = 4000
const firstMessageTimeout = 60_000 // that message can be megabytes on a slow connection

export const rows = new Map()
export let latest = null // the last "now" event: the store's clock and availability
export let status = null, history = null
let source = null, opened = ""
let skew = 0 // the store's clock minus Date.now()
// These three are by listeningTime().
let receivedAt = 0 // when `latest` arrived
export let connectedAt = 0 // when `source` was created or has connected
let visibleSince = listeningTime()
let detailsRead = null // the last good read of `status` and `history`, if they predate the current stream

// The URL fragment, which is never sent to the server, holds the open election and, initially, the token.
export const address = () => new URLSearchParams(location.hash.slice(1))
export const openName = () => address().get("election") ?? ""
export const addressOf = name => "#" + new URLSearchParams({ election: name })

// listen subscribes to the list of elections and to the details of the open election, and calls show
// whenever they change. A hidden page disconnects.
export function listen(show) {
  source?.close()
  if (document.hidden) {
    visibleSince = Infinity
    return
  }
  visibleSince = Math.min(visibleSince, listeningTime())
  if (opened !== openName()) status = history = detailsRead = null
  opened = openName()
  connectedAt = listeningTime()
  source = new EventSource("events?" + new URLSearchParams({ election: opened }))
  source.onopen = () => { connectedAt = listeningTime() } // the browser also reconnects on its own
  let changed = false
  let redraw = 0 // the timer of the next redraw
  const on = (event, apply) => source.addEventListener(event, e => {
    changed = true
    apply(JSON.parse(e.data))
  })
  on("rows", ({ all, rows: updated, gone }) => {
    if (all) { // a new stream, which may send the details only later
      if (status) detailsRead = openStaleSince()
      rows.clear()
    }
    for (const name of gone) rows.delete(name)
    for (const row of updated) rows.set(row.name, row)
  })
  on("status", data => {
    status = data
    detailsRead = null
  })
  on("history", data => { history = data })
  source.addEventListener("now", e => {
    const before = latest
    latest = JSON.parse(e.data)
    receivedAt = listeningTime()
    skew = Date.parse(latest.now) - Date.now()
    const row = rows.get(opened)
    if (latest.complete && (!row || row.error)) status = history = detailsRead = null
    if (changed || latest.complete !== before?.complete) {
      // A busy page gets many messages in one task, and redraws only once for all of them.
      clearTimeout(redraw)
      redraw = setTimeout(show)
    }
    changed = false
  })
}

// reopenIfSilent replaces a stream that delivers nothing, which a browser never does on its own.
export function reopenIfSilent(show) {
  const isLoading = source?.readyState === EventSource.OPEN && receivedAt < connectedAt
  const silence = listeningTime() - Math.max(receivedAt, connectedAt)
  if (!document.hidden && silence > (isLoading ? firstMessageTimeout : silenceTimeout)) listen(show)
}

// clock returns the store's current time.
export const clock = () => Date.now() + skew

// staleSince returns the time of the last good read if that is no longer recent, and null otherwise.
// Given an election's row, it also considers the reads of that election alone. Everything after the
// returned time is unknown.
export function staleSince(row) {
  const read = Date.parse(latest?.read)
  const ageAtArrival = Date.parse(latest?.now) - read
  if (ageAtArrival + listeningTime() - receivedAt > staleAfter) return read
  return row?.lost ? Date.parse(row.lost) : null
}

// openStaleSince is staleSince for the open election.
export const openStaleSince = () => detailsRead ?? staleSince(rows.get(openName()))

// knownUntil returns the time up to which the open election's state is known.
export const knownUntil = () => openStaleSince() ?? clock()

// trouble returns why some or all data is not current, or "".
export function trouble() {
  // A page that has just been loaded or shown needs a moment to connect.
  const isStarting = listeningTime() - visibleSince < staleAfter
  if (isStarting || (latest?.read && !staleSince())) return latest?.trouble ?? ""
  if (listeningTime() - receivedAt > staleAfter / 2) return "the dashboard server is not responding"
  const isFirstRead = !latest.read && listeningTime() - connectedAt < staleAfter
  return latest.trouble ?? (isFirstRead ? "" : "the store is not responding")
}

export const isJob = () => Boolean(status.nextRun || history?.terms.some(t => t.result))
