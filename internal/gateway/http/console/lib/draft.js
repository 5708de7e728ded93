// A stored record as the initial input of the dialog that produces it again. Whatever the user leaves unchanged keeps its bytes.

import { asDigits, decode, encodeText } from './payload.js';
import { isTruncated } from './search.js';

// whyNotProducible returns the reason why the console cannot produce an exact copy of a message, or ''.
export function whyNotProducible({ record, user_headers: stored }) {
  if (isTruncated(record)) return 'The record is too large to be produced again from the console.';
  const lossy = !Array.isArray(stored) || record.headers.some(({ name }) => name.includes('\uFFFD'));
  return lossy ? 'The console cannot reproduce the headers of this record.' : '';
}

// inputOf falls back to base64 if the text is not what is stored, or has characters that the control would alter.
function inputOf(field, altered) {
  if (!field) return { text: '', encoding: 'text' };
  const exact = field.format !== 'bytes' && !altered.test(field.text) && encodeText(field.text) === field.bytes;
  return exact ? { text: field.text, encoding: 'text' } : { text: field.bytes, encoding: 'base64' };
}

function headerLine({ name, value }) {
  if (value === null) return `${name}: (null)`;
  return `${name}: ${value.format === 'bytes' ? `(hex ${asDigits(decode(value.bytes))})` : value.text}`;
}

// draftOf returns empty input if there is no message. A header from an Iggy producer also has its typed form.
export function draftOf(message) {
  const record = message?.record;
  return {
    key: inputOf(record?.key, /[\r\n]/), emptyKey: record?.key?.size === 0,
    value: inputOf(record?.value, /\r/), tombstone: record?.value === null,
    headers: (record?.headers ?? []).map((header, i) => ({
      line: headerLine(header).replace(/[\r\n]/g, '↵'), name: header.name, value: header.value?.bytes ?? null,
      typed: record.kafka ? undefined : message.user_headers[i],
    })),
  };
}
