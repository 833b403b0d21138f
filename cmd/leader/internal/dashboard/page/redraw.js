// Redraws a list without losing the keyboard's focus or the selected text.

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
  for (const unused of [...old.values()].flat()) unused.remove()
  let place = parent.firstChild
  for (const child of wanted) {
    if (child === place) place = place.nextSibling
    else parent.insertBefore(child, place)
  }
  if (!focused || focused === document.activeElement) return
  const links = [...parent.querySelectorAll("a")]
  links.find(link => link.href === focused.href)?.focus({ preventScroll: true })
}
