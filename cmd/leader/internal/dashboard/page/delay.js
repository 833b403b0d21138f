// Measures the page's own delay. A busy page cannot receive the messages that are waiting for it. If
// that time counted as the server's silence, the page would redraw every row as unknown, and then again
// as current, and each redraw would cause the next false alarm.

export const tickInterval = 250 // in ms

// A longer time without any call means that the machine was asleep, so the data is out of date.
const maxDelay = 30_000

// These are by Date.now(), because performance.now() can stop while a laptop sleeps.
let lastCall = Date.now()
let tickDue = lastCall + tickInterval // the page is busy from then until that tick runs

let totalDelay = 0
let wasHidden = document.hidden // a hidden page has disconnected, so no message is waiting for it

/**
 * listeningTime is like Date.now, but stops while the page is too busy to receive messages.
 * @returns {number}
 */
export function listeningTime() {
  const now = Date.now()
  const wasConnected = !wasHidden && now - lastCall < maxDelay
  if (wasConnected) totalDelay += Math.max(0, now - Math.max(lastCall, tickDue))
  lastCall = now
  wasHidden = document.hidden
  return now - totalDelay
}

setInterval(() => {
  listeningTime()
  tickDue = Date.now() + tickInterval
}, tickInterval)
