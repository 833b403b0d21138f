// Redraws a list without losing the keyboard's focus or the selected text.

// The node in which the selected text starts, if any. Reading the selection forces a layout, so a
// redraw must not do that.
let selected = null
document.addEventListener("selectionchange", () => {
  const selection = getSelection()
  selected = selection.isCollapsed ? null : selection.anchorNode
})

/**
 * isInUse reports whether a node has the keyboard's focus or selected text, which it would lose if
 * it were moved.
 * @param {Node} node
 * @returns {boolean}
 */
const isInUse = node => node.contains(document.activeElement) || node.contains(selected)

/**
 * arrange is like parent.replaceChildren, but moves the other nodes around one that is in use.
 * @param {Element} parent
 * @param {Element[]} nodes
 */
export function arrange(parent, nodes) {
  const wanted = new Set(nodes)
  for (const child of [...parent.children]) if (!wanted.has(child)) child.remove()
  let place = parent.firstChild
  for (const node of nodes) {
    if (node !== place && node.parentNode === parent && isInUse(node)) {
      while (place !== node) { // these nodes are inserted again later
        place = place.nextSibling
        place.previousSibling.remove()
      }
    }
    if (node === place) place = place.nextSibling
    else parent.insertBefore(node, place)
  }
}

/**
 * setChildren is like replaceChildren, but leaves each child in place that has not changed. If a
 * link with the focus is replaced, the new link with the same target gets the focus.
 * @param {Element} parent
 * @param {Element[]} children
 */
export function setChildren(parent, children) {
  const focused = parent.contains(document.activeElement) ? document.activeElement : null
  const old = Map.groupBy(parent.children, child => child.outerHTML)
  const wanted = children.map(child => old.get(child.outerHTML)?.shift() ?? child)
  arrange(parent, wanted)
  if (!focused || focused === document.activeElement) return
  const links = [...parent.querySelectorAll("a")]
  links.find(link => link.href === focused.href)?.focus({ preventScroll: true })
}
