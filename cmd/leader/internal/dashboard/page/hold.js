// Keeps the gesture that brings up a question from also answering it. The dialog's button can appear
// under the finger or stay there, so a double tap would confirm a text that nobody has read.

import { $ } from "./format.js"

const holdTime = 1000 // in ms; twice the usual limit for a double click

let heldUntil = 0 // by performance.now()
let release = 0 // the timer that shows the end of the hold

// holdConfirm makes the dialog's button ignore presses for holdTime.
export function holdConfirm() {
  heldUntil = performance.now() + holdTime
  $("confirm").ariaDisabled = "true"
  clearTimeout(release)
  release = setTimeout(() => { $("confirm").ariaDisabled = null }, holdTime)
}

// Enter in a field also clicks the button. A busy page handles a press late, so the event's time counts.
$("confirm").addEventListener("click", e => {
  if (e.timeStamp < heldUntil) e.preventDefault()
})

// The Enter key that has opened the dialog can stay down for longer than the hold.
$("dialog").addEventListener("keydown", e => {
  if (e.key === "Enter" && e.repeat) e.preventDefault()
})
