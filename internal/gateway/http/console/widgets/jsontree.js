// JSON that can be folded. Its buttons have no text, so a selection copies only the JSON.

import { h } from '../lib/dom.js';
import { highlight, spans } from './highlight.js';

// Larger or deeper documents are only highlighted, because each line takes several elements.
const maxLines = 5000;
const maxLength = 2 ** 18; // characters
const tooDeep = /^ {32}/m;

// childPath returns the path of a line in its parent, in the syntax of the search, or null if that cannot express it.
function childPath(parent, line) {
  if (parent.path === null) return null;
  if (parent.array) return `${parent.path}[${parent.count++}]`;
  const key = JSON.parse([...spans(line)].find(([kind]) => kind === 'key')[1]);
  if (/^[\p{L}\d_-]+$/u.test(key)) return parent.path ? `${parent.path}.${key}` : key;
  return /["\r\n]/.test(key) ? null : `${parent.path}["${key}"]`;
}

function foldButton(path, content) {
  const toggle = h('button', {
    type: 'button', class: 'fold', 'aria-expanded': 'true', 'aria-label': `Fold ${path || 'JSON'}`,
    onclick() {
      content.hidden = !content.hidden;
      toggle.setAttribute('aria-expanded', String(!content.hidden));
    },
  });
  return toggle;
}

// The field Columns does the same for the keyboard, so these buttons are no tab stops.
const columnButton = (path, addColumn) => h('button', {
  type: 'button', class: 'as-column', tabindex: -1, 'aria-label': `Show ${path} as a column`, onclick: () => addColumn(path),
});

// jsonTree takes the output of asJSON. If addColumn is given, each field offers to call it with its path.
export function jsonTree(json, addColumn) {
  const lines = json.split('\n', maxLines);
  if (lines.length === maxLines || json.length > maxLength || tooDeep.test(json)) return highlight(json);
  const root = h('span');
  const open = []; // the enclosing objects and arrays
  const target = () => open.at(-1)?.content ?? root;
  for (const indented of lines) {
    const line = indented.trimStart();
    if (open.length > 0) target().append(`\n${indented.slice(0, -line.length)}`);
    if (/^[\]}]/.test(line)) {
      open.pop();
      target().append(h('span', { class: 'closing' }, line));
      continue;
    }
    const path = open.length > 0 ? childPath(open.at(-1), line) : '';
    if (/[[{]$/.test(line)) {
      const content = h('span');
      target().append(foldButton(path, content), highlight(line), content);
      open.push({ path, content, array: line.endsWith('['), count: 0 });
    } else {
      target().append(h('span', { class: 'leaf' }, highlight(line), path && addColumn && columnButton(path, addColumn)));
    }
  }
  return root;
}
