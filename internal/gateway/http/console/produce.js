// The dialog that sends a message.

import * as api from './api.js';
import { h } from './dom.js';
import { dialog, field, sentence } from './form.js';
import { number } from './format.js';
import { poll } from './live.js';
import { decode, encode, encodeText } from './payload.js';

const partitioners = [
  ['auto', 'Detect from the newest keys'], ['murmur2', 'murmur2 (Java, franz-go)'], ['crc32', 'crc32 (librdkafka)'], ['fnv1a', 'fnv1a (sarama)'],
  ['iggy', 'iggy (Iggy clients)'],
];
const encodings = [['text', 'Text'], ['hex', 'Hex'], ['base64', 'Base64']];

// toBase64 converts the input of the key or the value.
function toBase64(what, input, encoding) {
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

function parseHeaders(input) {
  return input.split('\n').filter((line) => line.trim()).map((line) => {
    const separator = line.search(/[:=]/);
    const name = line.slice(0, Math.max(0, separator)).trim();
    if (!name) throw new Error(`Invalid header, expected "name: value" or "name=value": ${line.length > 60 ? `${line.slice(0, 60)}…` : line}`);
    return { name, value: encodeText(line.slice(separator + 1).trim()) };
  });
}

// sendUnstored sends a message whose key only selects the partition, as Iggy's clients do.
async function sendUnstored(path, { key, value, headers }, pins) {
  const string = (base64) => ({ kind: 'string', value: base64 });
  const message = { id: 0, payload: value, user_headers: headers.map((one) => ({ key: string(encodeText(one.name)), value: string(one.value) })) };
  const { confirmations: [sent] } = await api.change('POST', `${path}/messages`, { partitioning: { kind: 'messages_key', value: key }, messages: [message] }, pins);
  return { partition_id: sent.partition_id, offset: sent.base_offset };
}

// sendMessage asks for a message and sends it. topic is the topic's live data.
export async function sendMessage(path, topic) {
  const details = await api.get(path).catch(() => null); // the user may be allowed to send only
  const compacted = Boolean(details?.options['cleanup.policy']?.value.includes('compact'));
  const alwaysStored = compacted || topic.stream.name === 'kafka';
  const pair = (kind, ...fields) => h('div', { class: `pair ${kind}` }, fields);
  const fields = h('div', { class: 'produce', oninput: arrange, onchange: arrange },
    pair('encoded', field({ name: 'key', title: 'Key', placeholder: compacted ? null : 'None' }),
      field({ name: 'key_encoding', title: 'Key format', options: encodings })),
    !alwaysStored && h('div', null, field({ name: 'store', title: 'Store the key', type: 'checkbox', value: details !== null }),
      h('small', null, 'Iggy’s consumers receive a stored key as the header kafka.key, and the other headers with the prefix “kafka.h.”.')),
    pair('encoded', field({ name: 'value', title: 'Value', type: 'textarea', autofocus: true }),
      field({ name: 'value_encoding', title: 'Value format', options: encodings })),
    field({ name: 'tombstone', title: compacted ? 'Tombstone: delete this key' : 'Tombstone: produce a null value', type: 'checkbox' }),
    field({ name: 'headers', title: 'Headers', type: 'textarea', rows: 2, placeholder: 'name: value', help: 'One per line.' }),
    h('div', null,
      pair('placement', field({ name: 'to', title: 'Partition', options: [['any', 'Automatic'], ...topic.primaries.map((_, i) => [i, String(i)])] }),
        field({ name: 'partitioner', title: 'Partitioner', options: partitioners })),
      h('small', null, 'Automatic puts a key where the topic’s producers would. If the topic has no keys yet, select their partitioner.')));
  const control = (name) => fields.querySelector(`[name="${name}"]`);
  const stored = () => alwaysStored || control('store').checked;

  // arrange disables the controls that would have no effect. They are then left out of the form's values.
  function arrange() {
    control('tombstone').disabled = !stored();
    const tombstone = stored() && control('tombstone').checked;
    control('key').required = compacted || tombstone;
    control('value').disabled = control('value_encoding').disabled = tombstone;
    control('partitioner').disabled = !stored() || control('to').value !== 'any';
  }

  async function send(values) {
    const record = {
      key: values.key ? toBase64('key', values.key, values.key_encoding) : null,
      value: 'tombstone' in values ? null : toBase64('value', values.value, values.value_encoding),
      headers: parseHeaders(values.headers),
    };
    const partition = values.to === 'any' ? undefined : Number(values.to);
    if (record.key !== null && !stored()) {
      if (partition !== undefined) throw new Error('A key that is not stored only selects the partition. Store the key, or set Partition to Automatic');
      return sendUnstored(path, record, [topic.pin]);
    }
    try {
      return await api.change('POST', `${path}/records`, { ...record, partition_id: partition, partitioner: values.partitioner }, [topic.pin]);
    } catch (error) {
      if (error.status === 422) control('partitioner').focus(); // the server could not detect it
      throw error;
    }
  }

  arrange();
  dialog({
    title: 'Produce record', action: 'Produce', fields,
    async act(values) {
      const { partition_id: partition, offset, warning } = await send(values);
      await poll();
      return `Produced to partition ${partition} at offset ${number(offset)}.${warning ? ` ${sentence(warning)}` : ''}`;
    },
  });
}
