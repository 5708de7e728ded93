// The form of the record search. It starts with the values in the address.

import { h, text } from '../lib/dom.js';
import { field } from '../lib/form.js';
import { numberFormats } from '../lib/numbers.js';
import { asDigits } from '../lib/payload.js';
import { recall, remember } from '../lib/query.js';
import { parseTime, selectZone, timestamp, zone, zones } from '../lib/zone.js';

const foldedFilters = ['key', 'header', 'field', 'until'];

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

// columnsOf splits the list of paths at the commas outside of quoted names.
export const columnsOf = (values) => (values.columns.match(/(?:\["[^"]*"\]|[^,])+/g) ?? []).map((path) => path.trim()).filter(Boolean);

// The address has the time in UTC, so that a link means the same in every time zone.
function linkedTime(name) {
  const ms = Date.parse(recall(name));
  return Number.isNaN(ms) ? '' : timestamp(ms * 1000).slice(0, 19).replace(' ', 'T');
}

// searchForm calls search when the user submits it, or changes how records are shown.
export function searchForm(search) {
  const linked = (name, title, more) => field({ name, title, value: recall(name), ...more });
  const filter = (name, title, example) => linked(name, title, { type: 'search', placeholder: example, spellcheck: 'false' });
  const formats = [['', 'Automatic'], ...[...numberFormats].map(([id, { title }]) => [id, title])];
  const partition = field({ name: 'partition', title: 'Partition', options: [] });
  const offset = field({ name: 'offset', title: 'Offset', type: 'number', min: 0, value: recall('offset') || 0 });
  const timeField = (name, title) => field({ name, title, type: 'datetime-local', step: 1, max: '9999-12-31T00:00', value: linkedTime(name) });
  const time = timeField('time', 'Time');
  const until = timeField('until', 'Appended before');
  const columns = filter('columns', 'Columns', 'id, items[0].sku');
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
  const folded = h('div', { class: 'filters' },
    filter('key', 'Key equals', 'Text, or hex: 0a 0b'), filter('header', 'Header', 'trace-id=abc'), filter('field', 'JSON field', 'items[0].sku=tea'),
    until, columns, linked('keys', 'Keys as', { options: formats, onchange: search }), linked('values', 'Values as', { options: formats, onchange: search }),
    zones.length > 1 && zoneField);
  const toggle = h('button', { type: 'button', class: 'quiet more', onclick: () => unfold(folded.hidden) });
  const element = h('form', {
    class: 'search', role: 'search',
    onsubmit(event) {
      event.preventDefault();
      search();
    },
  }, partition, from, offset, time, filter('text', 'Contains', 'Text, or hex: 0a 0b'), h('button', null, 'Search'), toggle, folded);
  const values = () => Object.fromEntries(new FormData(element));

  function arrange() {
    offset.hidden = from.control.value !== 'offset';
    time.hidden = from.control.value !== 'time';
  }

  // The button counts the filters in use, so that none applies unnoticed.
  function unfold(open) {
    const used = foldedFilters.filter((name) => values()[name]).length;
    folded.hidden = !open;
    toggle.setAttribute('aria-expanded', String(open));
    text(toggle, open ? 'Fewer options' : `More options${used > 0 ? ` (${used} in use)` : ''}`);
  }

  element.addEventListener('invalid', () => unfold(true), true);
  unfold(foldedFilters.some(recall));
  arrange();
  return {
    element, values,
    updateAddress() {
      const now = values();
      const inUTC = (input) => input && new Date(parseTime(input) / 1000).toJSON();
      remember({
        ...now, zone: '', partition: now.partition !== 'all' && now.partition, from: now.from !== 'newest' && now.from,
        offset: !offset.hidden && now.offset, time: !time.hidden && inUTC(now.time), until: inUTC(now.until), open: '',
      });
    },
    showColumn(path, shown) {
      const others = columnsOf(values()).filter((one) => one !== path);
      columns.control.value = (shown ? [...others, path] : others).join(', ');
      search();
    },
    startFromNewest() {
      until.control.value = '';
      unfold(!folded.hidden);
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
