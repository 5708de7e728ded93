// One message in the message list. It shows the record that the server has decoded.

import { copyText } from '../lib/clipboard.js';
import { h, muted } from '../lib/dom.js';
import { whyNotProducible } from '../lib/draft.js';
import { sentence, tell } from '../lib/form.js';
import { bytes, number } from '../lib/format.js';
import { highlight } from './highlight.js';
import { jsonTree } from './jsontree.js';
import { numberFormats } from '../lib/numbers.js';
import { button, placeholder } from './page.js';
import { asDigits, asHex, asJSON, decode } from '../lib/payload.js';
import { fetchWhole, isTruncated } from '../lib/search.js';
import { timestamp, zone } from '../lib/zone.js';

const schemaFormats = { avro: 'Avro', protobuf: 'Protobuf', 'json-schema': 'JSON Schema' };
const lastTimestamp = 253402300799999; // of the year 9999, in milliseconds

// marker stands for data that has no text. It looks different from a string with the same letters.
const marker = (words) => h('span', { class: 'marker' }, words);

export const schemaID = (field) => field.schema_guid ?? field.schema_id;
const isJSON = (field) => field.format !== 'bytes' && field.format !== 'text';
const schemaLabel = (field) => `${schemaFormats[field.format] ?? 'Schema'} ${field.schema_guid?.slice(0, 8) ?? `#${field.schema_id}`}`;

function recordTime(record) {
  if (record.timestamp === -1) return marker('none');
  return record.timestamp < 0 || record.timestamp > lastTimestamp ? record.timestamp_text ?? String(record.timestamp) : timestamp(record.timestamp * 1000);
}

// fieldLine shows the beginning of a key or value. missing is what to show for null. A number format applies if its size fits.
function fieldLine(field, missing, numeric) {
  if (field === null) return h('bdi', null, missing);
  if (field.size === 0) return h('bdi', null, marker('empty'));
  if (field.size === numeric?.size) return h('bdi', { class: 'json-number', dir: 'ltr' }, numeric.read(decode(field.bytes)));
  if (field.connect_payload) {
    const mark = h('span', { class: 'badge', title: 'The payload of a Kafka Connect record. Open the record for its schema' }, 'payload');
    return h('bdi', { dir: 'ltr' }, mark, highlight(field.connect_payload));
  }
  const binary = field.format === 'bytes';
  return h('bdi', { dir: (binary || isJSON(field)) && 'ltr' },
    schemaID(field) !== undefined && h('span', { class: field.error ? 'badge warn' : 'badge', title: field.error }, schemaLabel(field)),
    binary ? h('span', { class: 'digits' }, asDigits(decode(field.bytes).subarray(0, 60))) : isJSON(field) ? highlight(field.text) : field.text);
}

// columnCell shows a JSON field. A node of an older release sends none.
function columnCell(column, json) {
  return h('td', { class: 'column', title: json },
    h('bdi', { dir: 'ltr', 'data-title': column }, json ? highlight(json) : muted(json === '' ? '–' : 'unknown')));
}

// messageRows returns a message's row in the table, and the row with its details that a click expands.
export function messageRows(path, message, formats, actions) {
  const { record } = message;
  const body = h('td', { colspan: 6 + formats.columns.length, class: 'payload' });
  const details = h('tr', { class: 'details', hidden: true }, body);
  const toggle = button(String(message.offset), null, {
    class: 'expand', 'aria-expanded': 'false', 'aria-label': `Offset ${message.offset} of partition ${message.partition}`,
  });
  let loaded = false;

  async function expand(event) {
    const selection = document.getSelection();
    if (event.target !== toggle && !selection.isCollapsed && row.contains(selection.anchorNode)) return; // the end of a drag
    details.hidden = !details.hidden;
    toggle.setAttribute('aria-expanded', String(!details.hidden));
    if (details.hidden || loaded) return;
    const state = placeholder();
    body.replaceChildren(state.element);
    state.loading('the record');
    try {
      const whole = isTruncated(record) ? await fetchWhole(path, message) : message;
      if (whole) body.replaceChildren(...messageDetails(whole, formats, actions));
      else state.empty('This record has been deleted');
      loaded = true;
    } catch (error) {
      state.fail('the record', error, 'Consume');
    }
  }

  const row = h('tr', { class: 'message', onclick: expand },
    h('th', { scope: 'row', class: 'offset' }, toggle), h('td', { class: 'partition' }, String(message.partition)),
    h('td', { class: 'time' }, recordTime(record)), h('td', { class: 'size number' }, record.value ? bytes(record.value.size) : '–'),
    h('td', { class: record.key || record.kafka ? 'key' : 'key absent' }, fieldLine(record.key, record.kafka ? marker('null') : muted('–'), formats.key)),
    formats.columns.map((column, i) => columnCell(column, message.columns?.[i])),
    h('td', { class: 'preview' }, fieldLine(record.value, marker(record.key ? 'tombstone' : 'null'), formats.value)));
  return [row, details];
}

// fieldDetails shows a whole key or value, in each format that applies to it. missing describes null.
function fieldDetails(title, field, missing, numeric, addColumn) {
  const heading = h('h3', null, title);
  if (field === null) return h('div', { class: 'formats' }, heading, missing);
  if (field.size === 0) return h('div', { class: 'formats' }, heading, marker('empty'));
  const json = isJSON(field) ? asJSON(field.text) : null;
  const formats = [
    json !== null && ['JSON', () => jsonTree(json, addColumn)], field.format !== 'bytes' && ['Text', () => field.text], ['Hex', () => asHex(decode(field.bytes))],
    ...[...numberFormats.values()].map((format) => format.size === field.size && [format.title, () => format.read(decode(field.bytes))]),
  ].filter(Boolean);
  const pre = h('pre', { tabindex: 0, role: 'region', 'aria-label': title });
  const buttons = formats.map(([label], i) => button(label, () => select(i), { 'aria-label': title === 'Key' && `Key as ${label}` }));
  function select(chosen) {
    pre.replaceChildren(formats[chosen][1]());
    pre.classList.toggle('hex', formats[chosen][0] === 'Hex');
    buttons.forEach((one, i) => one.setAttribute('aria-pressed', String(i === chosen)));
  }
  async function copy() {
    const copied = await copyText(pre.classList.contains('hex') ? asDigits(decode(field.bytes)) : pre.textContent);
    tell(copied ? `Copied ${field.truncated ? 'only the beginning of ' : ''}the ${title.toLowerCase()}.` : 'The browser refused to copy.');
  }
  select(Math.max(0, formats.findIndex(([label]) => label === numeric?.title)));
  const framed = field.size !== numeric?.size; // a small number begins with a zero byte, as data with a schema id does
  const facts = [bytes(field.size), framed && schemaFormats[field.format], framed && schemaID(field) !== undefined && `Schema ID ${schemaID(field)}`];
  return h('div', null,
    h('div', { class: 'formats' },
      heading, h('div', { role: 'group', 'aria-label': `${title} format` }, buttons), h('small', null, facts.filter(Boolean).join(' · ')),
      button('Copy', copy, { class: 'copy', 'aria-label': `Copy ${title.toLowerCase()}` })),
    framed && field.error && h('p', { class: 'undecoded' }, sentence(`Not decoded: ${field.error}`)),
    pre, field.truncated && h('p', null, muted(`The ${title.toLowerCase()} is too large to show in full. This is its beginning.`)));
}

function headerValue({ name, kind, value }) {
  if (value === null) return marker('null');
  if (value.size === 0) return marker('empty');
  const binary = value.format === 'bytes';
  const notes = [kind, binary && 'hex', value.truncated && `beginning of ${bytes(value.size)}`].filter(Boolean);
  const scrolled = value.size > 500 ? { class: 'long', tabindex: 0, role: 'region', 'aria-label': `Header ${name}` } : null;
  return [h('bdi', scrolled, binary ? asDigits(decode(value.bytes)) : value.text), notes.length > 0 && h('small', null, notes.join(', '))];
}

function headerDetails({ headers, header_count: count }) {
  return h('div', null, h('div', { class: 'formats' }, h('h3', null, 'Headers'), count === 0 && muted('none')),
    count > 0 && h('dl', { class: 'headers' }, headers.map((header) => (
      h('div', null, h('dt', null, header.name || marker('empty')), h('dd', null, headerValue(header)))))),
    headers.length < count && h('p', null, muted(`Showing the first ${number(headers.length)} of ${number(count)} headers.`)));
}

function messageDetails(message, formats, actions) {
  const obstacle = whyNotProducible(message);
  const { record } = message;
  const tombstone = [marker('tombstone'), muted('A null value. In a compacted topic it deletes its key.')];
  const facts = [`Appended ${timestamp(message.timestamp)} ${zone()}`, `ID ${message.id}`];
  return [
    (record.key || record.kafka) && fieldDetails('Key', record.key, marker('null'), formats.key),
    fieldDetails('Value', record.value, record.key ? tombstone : marker('null'), formats.value, (column) => actions.showColumn(column, true)),
    headerDetails(record),
    h('footer', null, h('small', null, facts.join(' · ')), obstacle ? h('small', null, obstacle) : actions.produceButton(message)),
  ].filter(Boolean);
}
