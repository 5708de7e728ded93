// All elements are created here. Data from a server becomes text, never markup.

const svgNames = new Set(['svg', 'path', 'line']);

// h creates an element. Properties that start with "on" are listeners and the others attributes; false and null are omitted.
export function h(name, properties, ...children) {
  const element = svgNames.has(name) ? document.createElementNS('http://www.w3.org/2000/svg', name) : document.createElement(name);
  for (const [key, value] of Object.entries(properties ?? {})) {
    if (key.startsWith('on')) element.addEventListener(key.slice(2), value);
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(key, value === true ? '' : value);
  }
  element.append(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false));
  return element;
}

// text writes only what differs, so that a selection in it stays.
export function text(node, value) {
  value = String(value);
  if (node.textContent !== value) node.textContent = value;
}

// redraw replaces the children of a node when its signature has changed, which preserves focus and selection otherwise.
export function redraw(node, signature, make) {
  signature = JSON.stringify(signature);
  if (node.signature === signature) return;
  node.signature = signature;
  node.replaceChildren(...[make()].flat().filter(Boolean));
}

export const muted = (words) => h('span', { class: 'muted' }, words);

// value shows a formatted value; null means that it is unknown.
export const value = (node, shown) => redraw(node, shown, () => shown ?? muted('unknown'));

// badge shows a state. Its tone is good, warn, bad or plain.
export const badge = (tone, words, title) => h('span', { class: `badge ${tone}`, title }, words);

// name shows what somebody called something: in any script, without an effect on the text around it.
export function name(value, properties) {
  return h('bdi', { class: 'name', title: value.length > 40 ? value : null, ...properties }, value);
}

// unseen is for who listens to the page.
export const unseen = (words) => h('span', { class: 'unseen' }, words);

// keyed makes the children of a parent those of a list. What has the same key stays in the document, with focus and selection.
// make(item) gives {element, update(item)}.
export function keyed(parent, items, key, make) {
  const old = parent.kept ?? new Map();
  const kept = new Map();
  for (const item of items) {
    const k = key(item);
    kept.set(k, old.get(k) ?? make(item));
    old.delete(k);
  }
  for (const gone of old.values()) gone.element.remove();
  let at = parent.firstChild;
  let i = 0;
  for (const child of kept.values()) {
    child.update(items[i++]);
    if (child.element === at) at = at.nextSibling;
    else parent.insertBefore(child.element, at);
  }
  parent.kept = kept;
}
