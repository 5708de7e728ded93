import { h, text } from './dom.js';
import { download } from './download.js';
import { field, sentence, tell } from './form.js';
import { number, plural } from './format.js';
import { messageList } from './messagelist.js';
import { button, placeholder } from './page.js';
import { pager } from './search.js';
import { tailBar } from './tailbar.js';
import { parseTime, selectZone, zone, zones } from './zone.js';

export { sendMessage } from './produce.js';

const pageSize = 50; // messages

// filtersOf returns the search parameters for the values of the form.
function filtersOf(values) {
  // People write "name = value", and a header also as "name: value".
  const header = values.header.trim().replace(/\s*=\s*|\s*:\s+/, '=');
  const path = values.field.trim().replace(/^((?:\["[^"]*"\]|[^=])*?)\s*=\s*/, '$1=');
  const filters = [['key', values.key], ['header', header], ['field', path], ['text', values.text]].filter(([, value]) => value);
  return filters.length > 0 ? [...filters, ['also_hex', true]] : [];
}

// messages is the tab that browses and searches a topic's messages.
export function messages(path, find) {
  const list = messageList(path, describe);
  const state = placeholder();
  const more = button('Show more', () => showPage(false), { class: 'more', hidden: true });
  const newer = button('', () => search(), { class: 'newer', hidden: true });
  const count = h('span', { class: 'count muted' });
  const save = button('Download', saveShown, { title: 'Save the listed messages as JSON lines' });
  const live = tailBar({ path, list, prepare: prepareTail, trimmed: endPaging });
  const partition = h('select', { name: 'partition' });
  const offset = field({ name: 'offset', title: 'Offset', type: 'number', min: 0, value: 0 });
  const time = field({ name: 'time', title: 'Time', type: 'datetime-local', step: 1 });
  const from = field({
    name: 'from', title: 'Start from', options: [['newest', 'Newest'], ['oldest', 'Oldest'], ['offset', 'Offset'], ['time', 'Append time']], onchange: arrange,
  });
  const zoneField = field({
    name: 'zone', title: 'Time zone', value: zone(), options: zones.map((one) => [one, one]),
    onchange(event) {
      selectZone(event.target.value);
      search();
    },
  });
  const filter = (name, title, example) => field({ name, title, type: 'search', placeholder: example, spellcheck: 'false' });
  const filters = h('form', {
    class: 'search', role: 'search',
    onsubmit(event) {
      event.preventDefault();
      search();
    },
  }, h('label', { class: 'field' }, h('span', null, 'Partition'), partition), from, offset, time, zones.length > 1 && zoneField,
  filter('key', 'Key equals', 'Text, or hex: 0a 0b'), filter('header', 'Header', 'trace-id=abc'),
  filter('field', 'JSON field', 'items[0].sku=tea'), filter('text', 'Contains', 'Text, or hex: 0a 0b'), h('button', null, 'Search'));

  let query = null; // of the current search; responses to earlier ones are dropped
  let pages = null; // its pager; null once the list cannot be continued
  let searched = null; // the values of the form at that search
  let seen = null; // messages appended to the topic when the search started
  let started = false;
  let closed = false;

  const formValues = () => Object.fromEntries(new FormData(filters));

  function arrange() {
    const kind = from.querySelector('select').value;
    offset.hidden = kind !== 'offset';
    time.hidden = kind !== 'time';
  }

  function search() {
    const values = formValues();
    searched = JSON.stringify(values);
    query = null;
    endPaging();
    if (values.from !== 'newest') live.pause();
    live.reset();
    newer.hidden = true;
    list.clear();
    if (values.from === 'time' && !values.time) {
      state.empty('Enter a date and time to start from');
      return;
    }
    query = {
      newest: values.from === 'newest', filters: filtersOf(values),
      start: values.from === 'time' ? { since: parseTime(values.time) } : { oldest: { from: 0 }, offset: { from: values.offset || 0 } }[values.from],
      partitions: () => (find()?.primaries ?? []).map((_, id) => id).filter((id) => values.partition === 'all' || id === Number(values.partition)),
    };
    pages = pager(path, query, query.partitions(), pageSize);
    seen = find().stats?.appended ?? null;
    showPage(true);
  }

  // prepareTail makes the list one of the newest messages that match the form, unless it is that already.
  function prepareTail() {
    from.querySelector('select').value = 'newest';
    arrange();
    newer.hidden = true;
    if (searched !== JSON.stringify(formValues())) search();
  }

  function endPaging() {
    pages?.close();
    pages = null;
    more.hidden = true;
    state.hide();
    describe();
  }

  async function showPage(first) {
    const mine = pages;
    more.hidden = true;
    state.loading('messages');
    let page;
    try {
      page = await mine.next();
    } catch (error) {
      if (mine !== pages) return;
      state.fail('messages', error, 'Poll messages');
      if (first) {
        live.pause(); // it has no offsets to start from
        searched = null;
      }
      return;
    }
    if (mine !== pages) return;
    list.append(page);
    const filtered = query.filters.length > 0;
    more.hidden = !mine.more();
    text(more, page.length === 0 && filtered ? 'Continue searching' : 'Show more');
    if (page.length === 0 && mine.more()) state.empty(`No match in ${plural(mine.totals.scanned, 'message')}`, 'More messages remain to be searched.');
    else if (list.count() === 0) state.empty(filtered ? 'No matching messages' : 'No messages');
    else state.hide();
    if (first && query.newest) live.attach({ filters: query.filters, ends: mine.ends(), partitions: query.partitions });
  }

  // describe updates what depends on the number of listed messages.
  function describe() {
    const undecoded = pages?.totals.undecoded;
    save.hidden = list.count() === 0;
    text(count, [
      list.count() > 0 && (pages ? plural(list.count(), 'message') : `Newest ${number(list.count())}`),
      undecoded && `${plural(undecoded, 'other message')} could not be decoded for the filter`,
    ].filter(Boolean).join(' · '));
    if (list.count() > 0 && state.element.dataset.kind === 'empty') state.hide();
  }

  async function saveShown() {
    save.disabled = true;
    try {
      await download(path, find().kafka_name || find().name, list.messages(), () => closed);
    } catch (error) {
      tell(sentence(`The download failed: ${error.message}`));
    } finally {
      save.disabled = false;
    }
  }

  arrange();
  return {
    element: h('div', { class: 'stack tight' },
      filters, h('div', { class: 'toolbar' }, live.controls, newer, count, save), live.notices, list.element, state.element, more),
    update(topic) {
      if (partition.options.length !== topic.primaries.length + 1) {
        const chosen = partition.value;
        partition.replaceChildren(h('option', { value: 'all' }, 'All'), ...topic.primaries.map((_, i) => h('option', { value: i }, String(i))));
        partition.value = Number(chosen || NaN) < topic.primaries.length ? chosen : 'all';
      }
      if (!started) search();
      started = true;
      seen ??= topic.stats?.appended ?? null;
      const arrived = topic.stats ? topic.stats.appended - seen : 0;
      newer.hidden = !query?.newest || arrived <= 0 || live.active();
      text(newer, `Show ${plural(arrived, 'new message')}`);
    },
    close() {
      closed = true;
      endPaging();
      live.pause();
    },
  };
}
