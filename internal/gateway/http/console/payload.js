// Payloads and headers as people read them. What is shown is what was sent: no number is rounded, and no byte is left out.

import { h } from './dom.js';

export const decode = (base64) => Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));

export function encode(bytes) {
  let text = '';
  for (let i = 0; i < bytes.length; i += 8192) text += String.fromCharCode(...bytes.subarray(i, i + 8192));
  return btoa(text);
}

export const encodeText = (text) => encode(new TextEncoder().encode(text));

// asText is null for what is no text. The end may be cut within a character.
export function asText(bytes, cut = false) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut });
    return /[\u0000-\u0008\u000e-\u001f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

const maxIndent = 16; // levels; deeper lines are indented no further, so that the output stays linear in the payload
const maxShown = 2 ** 27; // characters; a payload that needs more is shown as text only

// tokens splits valid JSON. Strings are scanned by a loop: a regular expression overflows its stack on a long one.
function* tokens(text) {
  const next = /"|[[{]\s*[\]}]|[[\]{}:,]|[^\s"[\]{}:,]+/g;
  for (let match = next.exec(text); match; match = next.exec(text)) {
    let end = next.lastIndex;
    if (match[0] === '"') {
      while (text[end] !== '"') end += text[end] === '\\' ? 2 : 1;
      next.lastIndex = ++end;
    }
    yield text.slice(match.index, end);
  }
}

// asJSON sets JSON out in lines, character by character, since its numbers may be longer than those of this language; null = it is none.
export function asJSON(text) {
  try {
    if (text === null || typeof JSON.parse(text) !== 'object') return null;
  } catch {
    return null;
  }
  let out = '';
  let depth = 0;
  const line = () => `\n${'  '.repeat(Math.min(depth, maxIndent))}`;
  for (const part of tokens(text)) {
    if (out.length > maxShown) return null;
    if (part === '{' || part === '[') {
      depth++;
      out += part + line();
    } else if (part === '}' || part === ']') {
      depth--;
      out += line() + part;
    } else if (part === ',') {
      out += part + line();
    } else if (part === ':') {
      out += ': ';
    } else {
      out += /^[[{]/.test(part) ? part.replace(/\s/g, '') : part;
    }
  }
  return out;
}

// asHex is what hexdump shows: offset, bytes, characters.
export function asHex(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const part = [...bytes.subarray(at, at + 16)];
    const digits = part.map((b) => b.toString(16).padStart(2, '0'));
    const columns = `${digits.slice(0, 8).join(' ').padEnd(23)}  ${digits.slice(8).join(' ').padEnd(23)}`;
    lines.push(`${at.toString(16).padStart(8, '0')}  ${columns}  ${part.map((b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : '.')).join('')}`);
  }
  return lines.join('\n');
}

// asLine is the beginning in one line.
export function asLine(base64, cut) {
  const bytes = decode(base64).subarray(0, 300);
  const text = asText(bytes, cut || bytes.length === 300);
  return text === null ? [...bytes.subarray(0, 60)].map((b) => b.toString(16).padStart(2, '0')).join(' ') : text;
}

const numbers = {
  int8: (v) => v.getInt8(0), int16: (v) => v.getInt16(0, true), int32: (v) => v.getInt32(0, true), int64: (v) => v.getBigInt64(0, true),
  uint8: (v) => v.getUint8(0), uint16: (v) => v.getUint16(0, true), uint32: (v) => v.getUint32(0, true), uint64: (v) => v.getBigUint64(0, true),
  float32: (v) => v.getFloat32(0, true), float64: (v) => v.getFloat64(0, true), bool: (v) => v.getUint8(0) !== 0,
};

function headerText({ kind, value }) {
  const bytes = decode(value);
  const text = kind === 'string' ? asText(bytes) : null;
  if (text !== null) return text;
  return numbers[kind] ? String(numbers[kind](new DataView(bytes.buffer))) : asHex(bytes);
}

// storedKey returns, in base64, the key of a Kafka record or one that a producer stored; null = none. If the payload is truncated within the
// key, so is the result.
export function storedKey({ user_headers: headers, payload }) {
  if (!Array.isArray(headers)) return null;
  const header = (name) => headers.find(({ key }) => key.kind === 'string' && key.value === btoa(name))?.value.value;
  if (header('kafka.v') !== btoa('\x01')) return null;
  if (!header('kafka.envelope')) return header('kafka.key') ?? null;
  const envelope = decode(payload); // flags, the key's length, the key
  if (envelope.length < 5 || !(envelope[0] & 1)) return null;
  return encode(envelope.subarray(5, 5 + new DataView(envelope.buffer).getUint32(1, true)));
}

// headerList shows the headers of a message; null = it has none.
export function headerList(headers) {
  if (typeof headers === 'string') return h('pre', null, asHex(decode(headers)));
  if (headers.length === 0) return null;
  return h('dl', { class: 'headers' }, headers.map((one) => h('div', null, h('dt', null, headerText(one.key)), h('dd', null, headerText(one.value)))));
}
