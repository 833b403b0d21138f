// Reorders a list of elements without losing the keyboard's focus or the selected text.

/**
 * isInUse reports whether a node has the keyboard's focus or selected text, which it would lose if
 * it were moved.
 * @param {Node} node
 * @returns {boolean}
 */
function isInUse(node) {
  const selection = getSelection()
  return node.contains(document.activeElement) || (!selection.isCollapsed && node.contains(selection.anchorNode))
}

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
