import { ifAllowed, onTopic } from '../lib/allowed.js';
import { h, text } from '../lib/dom.js';
import { download } from '../widgets/download.js';
import { sentence, tell } from '../lib/form.js';
import { number, plural, ranges } from '../lib/format.js';
import { messageList } from '../widgets/messagelist.js';
import { readOnly } from './mirrors.js';
import { numberFormats } from '../lib/numbers.js';
import { button, placeholder } from '../widgets/page.js';
import { pager } from '../lib/pager.js';
import { sendMessage } from '../widgets/produce.js';
import { recall } from '../lib/query.js';
import { columnsOf, filtersOf, searchForm } from '../widgets/searchform.js';
import { tailBar } from '../widgets/tailbar.js';
import { parseTime } from '../lib/zone.js';

export { sendMessage } from '../widgets/produce.js';

const pageSize = 50; // messages

// messages is the tab that browses and searches a topic's messages.
export function messages(path, find) {
  const list = messageList(path, describe, {
    showColumn: (column, shown) => filters.showColumn(column, shown),
    produceButton: (message) => !readOnly(find()) && ifAllowed('produce', button('Produce again', () => sendMessage(path, find(), message)), onTopic(find())),
  });
  const bar = h('progress', { 'aria-label': 'Progress of the search' });
  const scanned = h('span');
  const scanning = h('div', { class: 'scanning', hidden: true }, bar, scanned, button('Stop', stopSearch));
  const state = placeholder();
  const more = button('Show more', showPage, { class: 'more', hidden: true });
  const newer = button('', () => search(), { class: 'newer', hidden: true });
  const count = h('span', { class: 'count muted' });
  const save = button('Download', saveShown, { title: 'Save the listed records as JSON lines' });
  const live = tailBar({ path, list, prepare: prepareTail, trimmed: endPaging });
  const filters = searchForm(search);

  let query = null; // of the current search; responses to earlier ones are dropped
  let pages = null; // its pager; null once the list cannot be continued
  let searched = null; // the values of the form at that search
  let seen = null; // messages appended to the topic when the search started
  let unfinished = null; // {error} while a page is loading, and after it has failed
  let started = false;
  let closed = false;

  function search() {
    const values = filters.values();
    searched = JSON.stringify(values);
    const linked = recall('open') ? Number(values.offset) : null;
    const columns = columnsOf(values);
    filters.updateAddress();
    query = null;
    endPaging();
    if (values.from !== 'newest' || values.until) live.pause();
    live.reset();
    newer.hidden = true;
    list.clear({ key: numberFormats.get(values.keys), value: numberFormats.get(values.values), columns });
    if (values.from === 'time' && !values.time) {
      state.empty('Enter a date and time to start from');
      return;
    }
    query = {
      newest: values.from === 'newest', filters: filtersOf(values), linked,
      shared: { column: columns, until: values.until ? parseTime(values.until) : [] }, awaitsTail: values.from === 'newest' && !values.until,
      start: values.from === 'time' ? { since: parseTime(values.time) } : { oldest: { from: 0 }, offset: { from: values.offset || 0 } }[values.from],
      counted: values.partition === 'all' && !values.until && ['newest', 'oldest'].includes(values.from) ? find().stats?.messages : 0,
      partitions: () => (find()?.primaries ?? []).map((_, id) => id).filter((id) => values.partition === 'all' || id === Number(values.partition)),
    };
    pages = pager(path, query, query.partitions(), pageSize);
    seen = find().stats?.appended ?? null;
    showPage();
  }

  // prepareTail makes the list one of the newest messages that match the form, unless it is that already.
  function prepareTail() {
    filters.startFromNewest();
    newer.hidden = true;
    if (searched !== JSON.stringify(filters.values())) search();
  }

  function endPaging() {
    pages?.stop();
    pages = null;
    unfinished = null;
    more.hidden = scanning.hidden = true;
    state.hide();
    describe();
  }

  async function showPage() {
    more.hidden = true;
    scanning.hidden = query.filters.length === 0;
    unfinished = { error: null };
    showUnfinished();
    showProgress([]);
    try {
      if (await pages.next(showProgress)) showOutcome();
    } catch (error) {
      showOutcome();
      unfinished = { error };
      showUnfinished();
      text(more, 'Try again');
      more.hidden = error.status < 500 && error.status !== 429;
    }
  }

  // showUnfinished names a missing leader at once. The request continues, because an election may be under way.
  function showUnfinished() {
    const { error } = unfinished;
    const offline = query.partitions().filter((id) => find().primaries[id] === -1);
    if (offline.length > 0 && !(error?.status < 500)) {
      state.empty(offline.length === 1 ? `Partition ${offline[0]} has no leader` : `Partitions ${ranges(offline)} have no leader`,
        'Records cannot be read without one. The Partitions tab shows which nodes are down.');
    } else if (error) state.fail('records', error, 'Consume');
    else if (scanning.hidden) state.loading('records');
    else state.hide();
  }

  function showProgress(found) {
    const done = pages.totals.scanned;
    const total = Math.max(done, Math.min(done + pages.remaining(), find().stats?.messages ?? Infinity));
    if (Number.isFinite(total)) bar.value = done / Math.max(1, total);
    else bar.removeAttribute('value');
    text(scanned, `Searched ${number(done)}${Number.isFinite(total) ? ` of up to ${number(total)}` : ''} records…`);
    list.append(found, query.newest);
    if (query.awaitsTail && pages.ends()) {
      query.awaitsTail = false;
      live.attach({ filters: query.filters, columns: query.shared.column, ends: pages.ends(), partitions: query.partitions });
    }
  }

  function stopSearch() {
    pages.stop();
    showOutcome();
    more.focus({ preventScroll: true });
  }

  function showOutcome() {
    const filtered = query.filters.length > 0;
    unfinished = null;
    scanning.hidden = true;
    more.hidden = !pages.more();
    text(more, filtered ? 'Continue searching' : 'Show more');
    if (list.count() > 0) state.hide();
    else if (pages.more()) state.empty('Search stopped', 'More records remain to be searched.');
    else state.empty(filtered ? 'No matching records' : 'No records');
    describe();
    if (query.linked !== null && list.count() > 0 && !list.open(query.linked)) tell(`Offset ${number(query.linked)} has no record. The list starts at the next one.`);
    query.linked = null;
    if (query.awaitsTail) {
      live.pause(); // it has no offsets to start from
      searched = null;
    }
  }

  // describe updates what depends on the number of listed messages.
  function describe() {
    const undecoded = pages?.totals.undecoded;
    save.hidden = list.count() === 0;
    text(count, [
      list.count() > 0 && (pages ? plural(list.count(), 'record') : `Newest ${number(list.count())}`),
      pages && scanning.hidden && query.filters.length > 0 && `${number(pages.totals.scanned)} searched${pages.more() ? ' so far' : ', to the end'}`,
      pages && !pages.more() && query.filters.length === 0 && list.count() < query.counted
        && 'the topic’s total also counts transaction markers, and aborted or blocked records',
      undecoded && `${plural(undecoded, 'other record')} could not be decoded for the filter`,
    ].filter(Boolean).join(' · '));
    if (list.count() > 0 && !unfinished && state.element.dataset.kind === 'empty') state.hide();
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

  return {
    element: h('div', { class: 'stack tight' },
      [filters.element, h('div', { class: 'toolbar' }, live.controls, newer, count, save)].map((part) => ifAllowed('consume', part, onTopic(find()))),
      live.notices, scanning, list.element, state.element, more),
    update(topic, blocked) {
      filters.offerPartitions(topic.primaries.length);
      if (!started) search();
      started = true;
      if (unfinished) showUnfinished();
      seen ??= topic.stats?.appended ?? null;
      const arrived = topic.stats ? topic.stats.appended - seen : 0;
      newer.hidden = !query?.newest || !scanning.hidden || filters.values().until !== '' || arrived <= 0 || live.active();
      text(newer, blocked ? 'Refresh' : `Show ${plural(arrived, 'new record')}`); // records after an open transaction are not readable
    },
    close() {
      closed = true;
      endPaging();
      live.pause();
    },
  };
}
