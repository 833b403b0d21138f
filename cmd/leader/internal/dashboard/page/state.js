// The state received from the server: the list of elections in `rows`, and the open election's
// `status` and `history`, with the JSON field names of leader status and leader history.

const silenceTimeout = 12_000 // ms; the server sends a keepalive every 5s

export const rows = new Map()
export let latest = null // the last "now" event: the store's clock and availability
export let status = null, history = null
let receivedAt = 0        // when `latest` arrived, by performance.now()
let source = null, opened = ""
let connectedAt = 0       // when `source` was created, by performance.now()
let disconnectedAt = null // when the server connection was lost, by the store's clock
let hiddenAt = Infinity   // by Date.now(), because performance.now() can stop while a laptop sleeps

// The URL fragment, which is never sent to the server, holds the open election and, initially, the token.
export const address = () => new URLSearchParams(location.hash.slice(1))
export const openName = () => address().get("election") ?? ""
export const addressOf = name => "#" + new URLSearchParams({ election: name })

// listen subscribes to the list of elections and to the details of the open election. A hidden page
// disconnects. If it stays hidden for longer than silenceTimeout, the details are discarded, so that
// a stale leader is not shown as current when the page becomes visible again.
export function listen(show) {
  source?.close()
  if (document.hidden) {
    hiddenAt = Math.min(hiddenAt, Date.now())
    return
  }
  if (opened !== openName() || Date.now() - hiddenAt > silenceTimeout) status = history = null
  opened = openName()
  hiddenAt = Infinity
  connectedAt = performance.now()
  source = new EventSource("events?" + new URLSearchParams({ election: opened }))
  source.addEventListener("rows", e => {
    const { all, rows: changed, gone } = JSON.parse(e.data)
    if (all) rows.clear()
    for (const name of gone) rows.delete(name)
    for (const row of changed) rows.set(row.name, row)
    if (!rows.has(opened)) status = history = null
  })
  source.addEventListener("status", e => { status = JSON.parse(e.data) })
  source.addEventListener("history", e => { history = JSON.parse(e.data) })
  source.addEventListener("now", e => {
    latest = JSON.parse(e.data)
    receivedAt = performance.now()
    disconnectedAt = null
    show()
  })
  source.onerror = () => {
    disconnectedAt ??= latest ? Date.parse(latest.now) : clock()
    if (source.readyState === EventSource.CLOSED) setTimeout(listen, 3000, show) // otherwise the browser reconnects automatically
  }
}

// clock returns the store's current time in ms.
export const clock = () => latest ? Date.parse(latest.now) + performance.now() - receivedAt : Date.now()

// silentSince returns when the dashboard server was last heard from if the connection has failed or
// timed out, and null otherwise.
export function silentSince() {
  if (document.hidden) return null // a hidden page is not connected
  return disconnectedAt ?? (latest && performance.now() - Math.max(receivedAt, connectedAt) > silenceTimeout ? Date.parse(latest.now) : null)
}

// staleSince returns when the open election's data stopped being updated, or null if it is current.
export function staleSince() {
  const lost = rows.get(status.election)?.lost
  return silentSince() ?? (lost ? Date.parse(lost) : null)
}

export const isJob = () => Boolean(status.nextRun || history?.terms.some(t => t.result))
