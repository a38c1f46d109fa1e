// Makes elements, and brings the document up to date without disturbing its reader.

/** @typedef {Node | string | false | 0 | null | undefined} Child */

/** @param {Child[]} children */
function present(children) {
  return children.flatMap(child => child ? [child] : []);
}

/** @param {string} id */
export function byId(id) {
  const found = document.getElementById(id);
  if (!found) throw new Error('the page has no element ' + id);
  return found;
}

/**
 * Strings become text nodes, and never markup. Empty children are left out.
 * @param {string} tag
 * @param {string} className
 * @param {...Child} children
 */
export function part(tag, className, ...children) {
  const one = document.createElement(tag);
  one.className = className;
  one.append(...present(children));
  return one;
}

/**
 * Names an element, so that `fill` recognises it among its siblings when others come and go.
 * @param {string} key
 * @param {HTMLElement} element
 */
export function keyed(key, element) {
  element.dataset.key = key;
  return element;
}

/**
 * Details that the reader can open.
 * @param {string} key
 * @param {Child} summary
 * @param {...Child} children
 */
export function folded(key, summary, ...children) {
  return keyed(key, part('details', '', part('summary', '', summary), ...children));
}

/**
 * A table without rows is left out.
 * @param {Child[]} headings
 * @param {Child[]} rows
 */
export function table(headings, rows) {
  const head = part('thead', '', part('tr', '', ...headings.map(heading => part('th', '', heading))));
  return rows.length > 0 && part('table', '', head, part('tbody', '', ...rows));
}

/**
 * Gives a box new contents, and changes only what differs. So a selection, the focus and open details all stay.
 * @param {string} id
 * @param {Child[]} children
 */
export function fill(id, children) {
  patchChildren(byId(id), part('div', '', ...children));
}

/**
 * A command is known by its text, because a selected command must never turn into another one.
 * @param {Node} node
 */
function identity(node) {
  const key = node.nodeName === 'CODE' ? node.textContent : node instanceof HTMLElement ? node.dataset.key : '';
  return `${node.nodeName} ${key ?? ''}`;
}

/**
 * @param {Element} shown
 * @param {Element} wanted
 */
function patchChildren(shown, wanted) {
  const unused = [...shown.childNodes];
  const children = [...wanted.childNodes].map(child => {
    const at = unused.findIndex(old => identity(old) === identity(child));
    return at < 0 ? child : patch(unused.splice(at, 1)[0], child);
  });
  unused.forEach(old => old.remove());
  // A node that moves loses its selection and focus, so the others move around it.
  const selection = getSelection(), inUse = selection?.isCollapsed === false ? selection.anchorNode : document.activeElement;
  let next = shown.firstChild;
  for (const child of children) {
    if (child === next || child.contains(inUse)) next = child.nextSibling;
    else shown.insertBefore(child, next);
  }
}

/**
 * @param {ChildNode} shown
 * @param {ChildNode} wanted
 */
function patch(shown, wanted) {
  if (shown.isEqualNode(wanted)) return shown;
  if (shown instanceof Text && wanted instanceof Text) patchText(shown, wanted.data);
  if (shown instanceof Element && wanted instanceof Element) {
    for (const name of shown.getAttributeNames()) if (name !== 'open' && !wanted.hasAttribute(name)) shown.removeAttribute(name);
    for (const {name, value} of wanted.attributes) if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
    patchChildren(shown, wanted);
  }
  return shown;
}

/**
 * A name stays selected while a time in its sentence advances.
 * @param {Text} shown
 * @param {string} text
 */
function patchText(shown, text) {
  const old = shown.data, shorter = Math.min(old.length, text.length);
  let head = 0, tail = 0;
  while (head < shorter && old[head] === text[head]) head++;
  while (head + tail < shorter && old.at(-1 - tail) === text.at(-1 - tail)) tail++;
  shown.replaceData(head, old.length - head - tail, text.slice(head, text.length - tail));
}
