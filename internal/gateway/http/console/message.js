// One message in the message list.

import * as api from './api.js';
import { h, muted } from './dom.js';
import { bytes } from './format.js';
import { highlight } from './highlight.js';
import { button, placeholder } from './page.js';
import { asHex, asJSON, asLine, asText, decode, headerList, storedKey } from './payload.js';
import { timestamp, zone } from './zone.js';

// messageRows returns a message's row in the table, and the row with its details that a click expands.
export function messageRows(path, message) {
  const truncated = message.payload_length > decode(message.payload).length;
  const line = asLine(message.payload, truncated);
  const json = truncated ? /^\s*(\{\s*"|\[\s*[[{"\d-])/.test(line) : asJSON(line) !== null;
  const key = storedKey(message);
  const body = h('td', { colspan: 5, class: 'payload' });
  const details = h('tr', { class: 'details', hidden: true }, body);
  const toggle = button(String(message.offset), null, {
    class: 'expand', 'aria-expanded': 'false', 'aria-label': `Offset ${message.offset} of partition ${message.partition}`,
  });

  async function expand() {
    details.hidden = !details.hidden;
    toggle.setAttribute('aria-expanded', String(!details.hidden));
    if (details.hidden || body.querySelector('pre')) return;
    if (!truncated) {
      body.replaceChildren(...messageDetails(message));
      return;
    }
    const state = placeholder();
    body.replaceChildren(state.element);
    state.loading('the message');
    const query = new URLSearchParams({ partition_id: message.partition, from: message.offset, count: 1, preview: 2 ** 31 - 1 });
    try {
      const [whole] = (await api.get(`${path}/messages/search?${query}`)).messages;
      if (whole?.offset === message.offset) body.replaceChildren(...messageDetails({ ...whole, partition: message.partition }));
      else state.empty('This message has been deleted');
    } catch (error) {
      state.fail('the message', error, 'Poll messages');
    }
  }

  const row = h('tr', { class: 'message', onclick: expand },
    h('th', { scope: 'row', class: 'offset' }, toggle), h('td', { class: 'partition' }, String(message.partition)),
    h('td', { class: 'time' }, timestamp(message.timestamp)), h('td', { class: 'size number' }, bytes(message.payload_length)),
    h('td', { class: 'preview' }, key !== null && h('bdi', { class: 'key' }, `Key: ${asLine(key, false)}`),
      h('bdi', { dir: json && 'ltr' }, message.tombstone ? muted('tombstone') : json ? highlight(line) : line || muted('empty'))));
  return [row, details];
}

// messageDetails shows a whole message, in each format that applies to it.
function messageDetails(message) {
  const payload = decode(message.payload);
  const truncated = payload.length < message.payload_length;
  const plain = asText(payload, truncated);
  const json = asJSON(plain);
  const formats = [json !== null && ['JSON', () => highlight(json)], plain !== null && ['Text', () => plain], ['Hex', () => asHex(payload)]].filter(Boolean);
  const pre = h('pre', { tabindex: 0, role: 'region', 'aria-label': 'Payload' });
  const buttons = formats.map(([title], i) => button(title, () => select(i)));
  function select(chosen) {
    pre.replaceChildren(formats[chosen][1]());
    pre.classList.toggle('hex', chosen === formats.length - 1);
    buttons.forEach((one, i) => one.setAttribute('aria-pressed', String(i === chosen)));
  }
  select(0);
  const facts = [`ID ${message.id}`, message.origin_timestamp > 0 && `Producer timestamp ${timestamp(message.origin_timestamp)} ${zone()}`];
  const headers = headerList(message.user_headers);
  const key = storedKey(message);
  if (message.tombstone) return [h('p', null, 'This tombstone deletes its key.'), h('h3', null, 'Key'), h('pre', { tabindex: 0 }, asText(decode(key)) ?? asHex(decode(key)))];
  return [
    h('div', { class: 'formats' }, h('div', { role: 'group', 'aria-label': 'Format' }, buttons), h('small', null, facts.filter(Boolean).join(' · '))),
    pre, truncated && h('p', null, muted(`Showing the first ${bytes(payload.length)} of ${bytes(message.payload_length)}.`)),
    key !== null && h('h3', null, 'Key'), key !== null && h('pre', { tabindex: 0 }, asText(decode(key)) ?? asHex(decode(key))),
    headers && h('h3', null, 'Headers'), headers,
  ].filter(Boolean);
}
