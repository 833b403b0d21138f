// The time that the "Leader at" field asks for. The server reads it from the text; see moment.go.

/**
 * The first and the last millisecond of that time, or a message to show instead. It is null while
 * the field is empty.
 * @type {?{from?: number, to?: number, hasZone?: boolean, message?: string}}
 */
export let moment = null

/**
 * askMoment sets `moment` from the field's text.
 * @param {string} text
 */
export async function askMoment(text) {
  const pending = text.trim() ? { message: "…" } : null
  moment = pending
  if (!pending) return
  const result = await read(text).catch(() => ({ message: "Cannot read that time, because the dashboard server is not responding." }))
  if (moment === pending) moment = result // otherwise the text has changed again
}

/** @param {string} text */
async function read(text) {
  // The text goes in the body, because proxies log URLs, and a line of a log can be confidential.
  const response = await fetch("moment", { method: "POST", body: text, signal: AbortSignal.timeout(10_000) })
  if (response.ok) return response.json()
  const isFromProxy = !response.headers.get("Content-Type")?.startsWith("text/plain")
  return { message: `Cannot read that time: ${isFromProxy ? `HTTP status ${response.status}` : (await response.text()).trim()}` }
}
