// Download of messages as JSON lines, in the format of "whippet topic consume".

import { h } from '../lib/dom.js';
import { tell } from '../lib/form.js';
import { plural } from '../lib/format.js';
import { schemaID } from './message.js';
import { fetchWhole, isTruncated } from '../lib/search.js';

const maxLength = 128e6; // characters of a file, after which large messages stay truncated

// fieldEntries returns the members of a line that describe a key or value.
function fieldEntries(name, field) {
  if (field === null) return { [name]: null };
  const binary = field.format === 'bytes';
  return {
    [name]: binary ? field.bytes : field.text,
    [`${name}_encoding`]: binary ? 'base64' : schemaID(field) === undefined ? undefined : field.format,
    [`${name}_schema_id`]: schemaID(field), [`${name}_error`]: field.error,
  };
}

function jsonLine(topic, { record, partition, offset }) {
  const content = JSON.stringify({
    topic, ...fieldEntries('key', record.key), ...fieldEntries('value', record.value),
    headers: record.headers.map((header) => ({ key: header.name, ...fieldEntries('value', header.value) })),
  });
  const position = JSON.stringify({ partition, offset, truncated: isTruncated(record) || undefined });
  return `${content.slice(0, -1)},"timestamp":${record.timestamp_text ?? record.timestamp},${position.slice(1)}\n`;
}

// inLogOrder lets a file be produced again: each key then ends with its newest value.
const inLogOrder = (messages) => messages.toSorted((a, b) => a.partition - b.partition || a.epoch - b.epoch || a.offset - b.offset);

// download saves messages as a file. It fetches those of which the list has only the beginning, and gives up once cancelled() is true.
export async function download(path, topic, messages, cancelled) {
  const lines = [];
  let length = 0;
  let truncated = 0;
  for (let message of inLogOrder(messages)) {
    if (isTruncated(message.record) && length < maxLength) message = await fetchWhole(path, message) ?? message;
    if (cancelled()) return;
    if (isTruncated(message.record)) truncated++;
    lines.push(jsonLine(topic, message));
    length += lines.at(-1).length;
  }
  const url = URL.createObjectURL(new Blob(lines, { type: 'application/jsonl' }));
  h('a', { href: url, download: `${topic}.jsonl` }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60000); // the browser reads it asynchronously
  tell(`Downloaded ${plural(lines.length, 'record')}.${truncated ? ` Marked as "truncated", because too large or deleted: ${truncated}.` : ''}`);
}
