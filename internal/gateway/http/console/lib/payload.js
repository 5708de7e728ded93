// Payloads and headers as people read them. What is shown is what was sent: no number is rounded, and no byte is left out.

export const decode = (base64) => Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));

export function encode(bytes) {
  let text = '';
  for (let i = 0; i < bytes.length; i += 8192) text += String.fromCharCode(...bytes.subarray(i, i + 8192));
  return btoa(text);
}

export const encodeText = (text) => encode(new TextEncoder().encode(text));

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

// asDigits shows bytes as hexadecimal digits in one line.
export const asDigits = (bytes) => Array.from(bytes, (b) => b.toString(16).padStart(2, '0')).join(' ');
