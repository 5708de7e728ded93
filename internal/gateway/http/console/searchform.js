// The form of the record search. It starts with the values in the address.

import { h } from './dom.js';
import { field } from './form.js';
import { numberFormats } from './numbers.js';
import { asDigits } from './payload.js';
import { recall, remember } from './query.js';
import { parseTime, selectZone, timestamp, zone, zones } from './zone.js';

// filtersOf returns the search parameters for the values of the form.
export function filtersOf(values) {
  // People write "name = value", and a header also as "name: value".
  const header = values.header.trim().replace(/\s*=\s*|\s*:\s+/, '=');
  const path = values.field.trim().replace(/^((?:\["[^"]*"\]|[^=])*?)\s*=\s*/, '$1=');
  const numeric = numberFormats.get(values.keys)?.write(values.key.trim());
  const key = numeric ? ['key_hex', asDigits(numeric).replaceAll(' ', '')] : ['key', values.key];
  const filters = [key, ['header', header], ['field', path], ['text', values.text]].filter(([, value]) => value);
  return filters.length > 0 ? [...filters, ['also_hex', true]] : [];
}

// The address has the time in UTC, so that a link means the same in every time zone.
function linkedTime() {
  const ms = Date.parse(recall('time'));
  return Number.isNaN(ms) ? '' : timestamp(ms * 1000).slice(0, 19).replace(' ', 'T');
}

// searchForm calls search when the user submits it, or changes how records are shown.
export function searchForm(search) {
  const linked = (name, title, more) => field({ name, title, value: recall(name), ...more });
  const filter = (name, title, example) => linked(name, title, { type: 'search', placeholder: example, spellcheck: 'false' });
  const formats = [['', 'Automatic'], ...[...numberFormats].map(([id, { title }]) => [id, title])];
  const partition = field({ name: 'partition', title: 'Partition', options: [] });
  const offset = field({ name: 'offset', title: 'Offset', type: 'number', min: 0, value: recall('offset') || 0 });
  const time = field({ name: 'time', title: 'Time', type: 'datetime-local', step: 1, max: '9999-12-31T00:00', value: linkedTime() });
  const from = linked('from', 'Start from', {
    options: [['newest', 'Newest'], ['oldest', 'Oldest'], ['offset', 'Offset'], ['time', 'Append time']], onchange: arrange,
  });
  const zoneField = field({
    name: 'zone', title: 'Time zone', value: zone(), options: zones.map((one) => [one, one]),
    onchange(event) {
      selectZone(event.target.value);
      search();
    },
  });
  const element = h('form', {
    class: 'search', role: 'search',
    onsubmit(event) {
      event.preventDefault();
      search();
    },
  }, partition, from, offset, time, zones.length > 1 && zoneField,
  linked('keys', 'Keys as', { options: formats, onchange: search }), linked('values', 'Values as', { options: formats, onchange: search }),
  h('div', { class: 'filters' }, filter('key', 'Key equals', 'Text, or hex: 0a 0b'), filter('header', 'Header', 'trace-id=abc'),
    filter('field', 'JSON field', 'items[0].sku=tea'), filter('text', 'Contains', 'Text, or hex: 0a 0b'), h('button', null, 'Search')));
  const values = () => Object.fromEntries(new FormData(element));

  function arrange() {
    offset.hidden = from.control.value !== 'offset';
    time.hidden = from.control.value !== 'time';
  }

  arrange();
  return {
    element, values,
    updateAddress() {
      const now = values();
      remember({
        ...now, zone: '', partition: now.partition !== 'all' && now.partition, from: now.from !== 'newest' && now.from,
        offset: !offset.hidden && now.offset, time: !time.hidden && now.time && new Date(parseTime(now.time) / 1000).toJSON(),
      });
    },
    startFromNewest() {
      from.control.value = 'newest';
      arrange();
    },
    offerPartitions(count) {
      const select = partition.control;
      if (select.options.length === count + 1) return;
      const chosen = select.value || recall('partition');
      select.replaceChildren(h('option', { value: 'all' }, 'All'),
        ...Array.from({ length: count }, (_, i) => h('option', { value: i, selected: String(i) === chosen }, String(i))));
    },
  };
}
