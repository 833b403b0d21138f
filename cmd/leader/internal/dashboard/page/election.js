// The election that is open: who leads, is that about to change, and why did it.

import { clock, history, isJob, latest, lostSince, openName, rows, status } from "./told.js"
import { $, age, ended, say, span, time } from "./words.js"

// left is for how many ms the lease lasts, or whatever else keeps others from being elected.
const left = () => Math.max(0, Date.parse(status.at) + status.remainingSeconds * 1000 - clock())
const isLate = () => status.remainingSeconds !== null && left() < status.ttlSeconds * 1000 / 3 // as isLate in election.go

function headline() {
  if (lostSince()) return [`Not known. At ${time(lostSince())} it was ${status.leader?.id ?? "nobody"}`, "warn"]
  if (status.leader && status.job?.overdue) return [status.leader.id + " is at the next run, which is overdue", "bad"]
  if (status.leader) return [status.leader.id + " leads", left() === 0 && status.remainingSeconds !== null ? "bad" : isLate() ? "warn" : "good"]
  if (status.state === "paused") return ["Nobody leads: elections are paused", "warn"]
  if (isJob()) return status.job?.overdue ? ["The next run is overdue", "bad"] : status.job?.failed ? ["The last run failed", "bad"] : ["Done", "good"]
  return ["Nobody leads", "bad"]
}

// prospect answers whether the leader is about to change, and gives the class of that answer.
function prospect() {
  const { leader, askedToStepDown: asked, pause, candidates } = status
  const until = pause && (pause.until ? "until " + time(pause.until) : "until somebody resumes")
  if (leader && asked) return [`Yes. ${asked.by} asks ${leader.id} to step down${asked.to ? ` in favour of ${asked.to}` : ""}. It is finishing its work.`, "warn"]
  if (leader && status.remainingSeconds === null) return ["No. The lock has no expiry.", ""]
  if (leader && isLate()) return [left() ? `Perhaps. ${leader.id} has not renewed its lease for ${span(clock() - Date.parse(leader.lastHeartbeat))}. It ends in ${span(left())}.` : "Yes. The lease has ended.", "warn"]
  if (leader && pause) return [`No. But ${pause.by} has elections paused ${until}: if ${leader.id} ends, nobody follows.`, ""]
  if (leader) return [`No. ${leader.id} renews its lease in time.`, ""]
  if (pause) return [`Not while ${pause.by} has elections paused, ${until}.`, ""]
  if (status.state === "quarantined") return [`Yes, in ${span(left())}. This election or its store is new, or has lost data, and an old leader may still run.`, "warn"]
  if (status.state === "reserved") return [`Yes. ${status.reservedFor || "The candidate of the highest priority"} has the first right for a moment.`, "warn"]
  if (isJob()) return ["When the job is started again.", ""]
  return candidates.length ? ["Yes. There are candidates.", "warn"] : ["No. There is no candidate: start an instance.", ""]
}

function reason() {
  const terms = history?.terms ?? []
  const i = terms.findIndex(t => t.ended)
  if (i < 0) return terms.length ? "It has not, as far as the store remembers." : "The store remembers no term."
  const nobody = terms[i - 1]?.vacancySeconds
  const past = terms[i]
  return `${ended(past.id, past.reason, past.by, past.result)}, at ${time(past.ended)} (${age(past.ended)} ago).` +
    (nobody != null ? ` Nobody led for ${span(nobody * 1000)}.` : "") +
    (past.reason === "expired" ? ` ${past.id} may have been gone for up to ${span(status.ttlSeconds * 1000)} before.` : "") // the end is that of the lease
}

function others() {
  const names = status.candidates.map(c => c.id + (c.priority ? ` (priority ${c.priority})` : ""))
  if (!names.length) return status.leader ? "Nobody who could take over." : "Nobody."
  return names.slice(0, 12).join(", ") + (names.length > 12 ? `, and ${names.length - 12 + status.moreCandidates} more` : "")
}

export function showElection() {
  const name = openName()
  say($("name"), name)
  const told = status?.election === name
  $("election").classList.toggle("empty", !told)
  if (!told) {
    const row = rows.get(name)
    say($("leader"), row?.error ? "It can't be read" : row || !latest.complete ? "…" : "There is no such election in this store")
    say($("term"), row?.error ?? "")
    return
  }
  const { leader, job } = status
  say($("term"), leader ? `${leader.host ? `on ${leader.host}, ` : ""}${leader.since ? `since ${time(leader.since)} (${age(leader.since)})` : ""}${leader.term ? `, term ${leader.term}` : ""}`
    : job ? `${ended(job.id, "", "", job.result)}, at ${time(job.began)} (${age(job.began)} ago), in ${span(Date.parse(job.ended) - Date.parse(job.began))}` : status.term ? `last term: ${status.term}` : "")
  say($("why"), reason())
  say($("others"), others())
  $("facts").hidden = isJob() && status.state === "vacant" // there is no more to say
  $("others").className = status.leader && !status.candidates.length ? "warn" : ""
  drain()
  showLease()
}

// drain has the bar shrink by itself until the next renewal.
function drain() {
  const whole = status.ttlSeconds * 1000
  $("lease").hidden = $("lease-title").hidden = status.remainingSeconds === null || !whole || !status.leader
  $("bar").setAttribute("aria-valuemax", status.ttlSeconds)
  for (const running of $("left").getAnimations()) running.cancel()
  const full = lostSince() ? 0 : Math.min(1, left() / whole)
  $("left").animate([{ transform: `scaleX(${full})` }, { transform: "scaleX(0)" }], { duration: left(), fill: "forwards" })
}

// showLease shows what changes while nothing is told.
export function showLease() {
  if (!openName() || status?.election !== openName()) return
  const [text, kind] = headline()
  say($("leader"), text)
  $("leader").className = $("lease").className = kind
  const [next, nextKind] = lostSince() ? ["Not known.", ""] : prospect()
  say($("next"), next)
  $("next").className = nextKind
  $("bar").setAttribute("aria-valuenow", Math.round(left() / 1000))
  say($("seconds"), lostSince() ? "not known" : `${(left() / 1000).toFixed(1)} s of ${status.ttlSeconds} s`)
}
