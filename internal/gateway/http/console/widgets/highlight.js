// Syntax highlighting of JSON. It only splits the text and never parses a value, so numbers of any size stay exact.

import { h } from '../lib/dom.js';

const maxLength = 2 ** 18; // characters; longer texts are not highlighted, because each token takes an element

// spans splits JSON, which may be truncated, into [kind, text] pairs. Punctuation and white space have the kind null.
export function* spans(json) {
  const token = /("(?:[^"\\]+|\\[^]?)*"?)(?=(\s*:)?)|(-?\d[\d.eE+-]*)|true|false|null/g;
  let end = 0;
  for (const match of json.matchAll(token)) {
    if (match.index > end) yield [null, json.slice(end, match.index)];
    const [text, string, colon, number] = match;
    yield [colon ? 'key' : string ? 'string' : number ? 'number' : 'literal', text];
    end = match.index + text.length;
  }
  if (end < json.length) yield [null, json.slice(end)];
}

// highlight returns a node whose text is exactly json.
export function highlight(json) {
  if (json.length > maxLength) return json;
  const code = h('span');
  for (const [kind, text] of spans(json)) code.append(kind ? h('span', { class: `json-${kind}` }, text) : text);
  return code;
}
