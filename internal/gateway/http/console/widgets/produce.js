// The dialog that sends a message.

import * as api from '../lib/api.js';
import { h, text } from '../lib/dom.js';
import { draftOf } from '../lib/draft.js';
import { dialog, field, sentence } from '../lib/form.js';
import { number } from '../lib/format.js';
import { poll } from '../lib/live.js';
import { decode, encode, encodeText } from '../lib/payload.js';
import { partsWithSchema, schemaWarning } from './schema_warning.js';

const partitioners = [
  ['auto', 'Detect from the newest keys'], ['murmur2', 'murmur2 (Java, franz-go)'], ['crc32', 'crc32 (librdkafka)'], ['fnv1a', 'fnv1a (sarama)'],
  ['iggy', 'iggy (Iggy clients)'],
];
const schemaWait = 1000; // milliseconds, after which the dialog opens and gets its warning later
export const encodings = [['text', 'Text'], ['hex', 'Hex'], ['base64', 'Base64']];

// toBase64 converts the input of the key or the value.
export function toBase64(what, input, encoding) {
  if (encoding === 'text') return encodeText(input);
  if (encoding === 'hex') {
    const digits = input.replace(/^\s*(0x|hex:)|\s/gi, '');
    if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) throw new Error(`The ${what} must be pairs of hexadecimal digits, such as 0a 0b`);
    return encode(Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16)));
  }
  try {
    return encode(decode(input));
  } catch {
    throw new Error(`The ${what} is not valid base64`);
  }
}

// parseHeaders takes the header of an unchanged line from drafted.
function parseHeaders(input, drafted) {
  const unused = [...drafted];
  return input.split('\n').filter((line) => line.trim()).map((line) => {
    const unchanged = unused.findIndex((header) => header.line === line);
    if (unchanged >= 0) return unused.splice(unchanged, 1)[0];
    const separator = line.search(/[:=]/);
    const name = line.slice(0, Math.max(0, separator)).trim();
    if (!name) throw new Error(`Invalid header, expected "name: value" or "name=value": ${line.length > 60 ? `${line.slice(0, 60)}…` : line}`);
    return { name, value: encodeText(line.slice(separator + 1).trim()) };
  });
}

function partitioningOf(partition) {
  if (partition === undefined) return { kind: 'balanced', value: '' };
  return { kind: 'partition_id', value: encode(Uint8Array.from([0, 8, 16, 24], (shift) => partition >>> shift)) };
}

// sendUnstored sends a message as Iggy's clients do: its headers have types, and a key only selects the partition.
async function sendUnstored(path, { value, headers }, partitioning, pins) {
  const string = (base64) => ({ kind: 'string', value: base64 });
  const message = { id: 0, payload: value, user_headers: headers.map((one) => one.typed ?? { key: string(encodeText(one.name)), value: string(one.value) }) };
  const { confirmations: [sent] } = await api.change('POST', `${path}/messages`, { partitioning, messages: [message] }, pins);
  return { partition_id: sent.partition_id, offset: sent.base_offset };
}

// sendMessage asks for a message and sends it. topic is the topic's live data, and original an optional message to start from.
export async function sendMessage(path, topic, original) {
  const draft = draftOf(original);
  const schemas = partsWithSchema(path, topic);
  const details = await api.get(path).catch(() => null); // the user may be allowed to send only
  let withSchema = [];
  const unencoded = h('p', { class: 'warning', role: 'status' });
  const compacted = Boolean(details?.options['cleanup.policy']?.value.includes('compact'));
  const alwaysStored = compacted || topic.stream.name === 'kafka';
  const pair = (kind, ...fields) => h('div', { class: `pair ${kind}` }, fields);
  const fields = h('div', { class: 'produce', oninput: arrange, onchange: arrange }, unencoded,
    pair('encoded', field({ name: 'key', title: 'Key', value: draft.key.text, placeholder: draft.emptyKey ? 'Empty' : !compacted && 'None', oninput: releasePartition }),
      field({ name: 'key_encoding', title: 'Key format', options: encodings, value: draft.key.encoding, onchange: releasePartition })),
    !alwaysStored && h('div', null, field({ name: 'store', title: 'Store the key', type: 'checkbox', value: details !== null || Boolean(original) }),
      h('small', null, 'Iggy’s consumers receive a stored key as the header kafka.key, and the other headers with the prefix “kafka.h.”.')),
    pair('encoded', field({ name: 'value', title: 'Value', type: 'textarea', value: draft.value.text, autofocus: true }),
      field({ name: 'value_encoding', title: 'Value format', options: encodings, value: draft.value.encoding })),
    field({ name: 'tombstone', title: compacted ? 'Tombstone: delete this key' : 'Tombstone: produce a null value', type: 'checkbox', value: draft.tombstone }),
    field({
      name: 'headers', title: 'Headers', type: 'textarea', rows: 2, placeholder: 'name: value', value: draft.headers.map(({ line }) => line).join('\n'),
      help: original ? 'One per line. An unchanged line keeps its bytes, and an edited one is sent as text.' : 'One per line.',
    }),
    h('div', null,
      pair('placement', field({ name: 'to', title: 'Partition', value: original?.partition, options: [['any', 'Automatic'], ...topic.primaries.map((_, i) => [i, String(i)])] }),
        field({ name: 'partitioner', title: 'Partitioner', options: partitioners })),
      h('small', null, 'Automatic puts a key where the topic’s producers would. If the topic has no keys yet, select their partitioner.')));
  const control = (name) => fields.querySelector(`[name="${name}"]`);
  const stored = () => alwaysStored || control('store').checked;

  // Another key may belong in another partition than the original's.
  function releasePartition() {
    if (control('to').value === String(original?.partition)) control('to').value = 'any';
  }

  // arrange disables the controls that would have no effect. They are then left out of the form's values.
  function arrange() {
    control('tombstone').disabled = !stored();
    const tombstone = stored() && control('tombstone').checked;
    control('key').required = !draft.emptyKey && (compacted || (tombstone && !draft.tombstone));
    control('value').disabled = control('value_encoding').disabled = tombstone;
    control('partitioner').disabled = !stored() || control('to').value !== 'any';
    const entered = { key: control('key').value !== '', value: !tombstone };
    text(unencoded, schemaWarning(withSchema.filter((part) => entered[part] && control(`${part}_encoding`).value === 'text')));
  }

  async function send(values) {
    const record = {
      key: values.key || draft.emptyKey ? toBase64('key', values.key, values.key_encoding) : null,
      value: 'tombstone' in values ? null : toBase64('value', values.value, values.value_encoding),
      headers: parseHeaders(values.headers, draft.headers),
    };
    const partition = values.to === 'any' ? undefined : Number(values.to);
    if (record.key !== null && !stored()) {
      if (partition !== undefined) throw new Error('A key that is not stored only selects the partition. Store the key, or set Partition to Automatic');
      return sendUnstored(path, record, { kind: 'messages_key', value: record.key }, [topic.pin]);
    }
    if (record.key === null && record.value && record.headers.some((header) => header.typed)) {
      return sendUnstored(path, record, partitioningOf(partition), [topic.pin]);
    }
    record.headers = record.headers.map(({ name, value }) => ({ name, value }));
    try {
      return await api.change('POST', `${path}/records`, { ...record, partition_id: partition, partitioner: values.partitioner }, [topic.pin]);
    } catch (error) {
      if (error.status === 422) control('partitioner').focus(); // the server could not detect it
      throw error;
    }
  }

  const warned = schemas.then((parts) => {
    withSchema = parts;
    arrange();
  });
  await Promise.race([warned, new Promise((resolve) => { setTimeout(resolve, schemaWait); })]);
  arrange();
  dialog({
    title: original ? 'Produce again' : 'Produce record', action: 'Produce', fields,
    words: original && 'This appends a new record with the current time. Every consumer group of the topic will receive it.',
    async act(values) {
      const { partition_id: partition, offset, warning } = await send(values);
      await poll();
      return `Produced to partition ${partition} at offset ${number(offset)}.${warning ? ` ${sentence(warning)}` : ''}`;
    },
  });
}
