import { ifAllowed, onTopic } from './allowed.js';
import { h, text } from './dom.js';
import { download } from './download.js';
import { sentence, tell } from './form.js';
import { number, plural } from './format.js';
import { messageList } from './messagelist.js';
import { numberFormats } from './numbers.js';
import { button, placeholder } from './page.js';
import { pager } from './search.js';
import { filtersOf, searchForm } from './searchform.js';
import { tailBar } from './tailbar.js';
import { parseTime } from './zone.js';

export { sendMessage } from './produce.js';

const pageSize = 50; // messages

// messages is the tab that browses and searches a topic's messages.
export function messages(path, find) {
  const list = messageList(path, describe);
  const state = placeholder();
  const more = button('Show more', () => showPage(false), { class: 'more', hidden: true });
  const newer = button('', () => search(), { class: 'newer', hidden: true });
  const count = h('span', { class: 'count muted' });
  const save = button('Download', saveShown, { title: 'Save the listed records as JSON lines' });
  const live = tailBar({ path, list, prepare: prepareTail, trimmed: endPaging });
  const filters = searchForm(search);

  let query = null; // of the current search; responses to earlier ones are dropped
  let pages = null; // its pager; null once the list cannot be continued
  let searched = null; // the values of the form at that search
  let seen = null; // messages appended to the topic when the search started
  let started = false;
  let closed = false;

  function search() {
    const values = filters.values();
    searched = JSON.stringify(values);
    filters.updateAddress();
    query = null;
    endPaging();
    if (values.from !== 'newest') live.pause();
    live.reset();
    newer.hidden = true;
    list.clear({ key: numberFormats.get(values.keys), value: numberFormats.get(values.values) });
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
    filters.startFromNewest();
    newer.hidden = true;
    if (searched !== JSON.stringify(filters.values())) search();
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
    state.loading('records');
    let page;
    try {
      page = await mine.next();
    } catch (error) {
      if (mine !== pages) return;
      state.fail('records', error, 'Consume');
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
    if (page.length === 0 && mine.more()) state.empty(`No match in ${plural(mine.totals.scanned, 'record')}`, 'More records remain to be searched.');
    else if (list.count() === 0) state.empty(filtered ? 'No matching records' : 'No records');
    else state.hide();
    if (first && query.newest) live.attach({ filters: query.filters, ends: mine.ends(), partitions: query.partitions });
  }

  // describe updates what depends on the number of listed messages.
  function describe() {
    const undecoded = pages?.totals.undecoded;
    save.hidden = list.count() === 0;
    text(count, [
      list.count() > 0 && (pages ? plural(list.count(), 'record') : `Newest ${number(list.count())}`),
      undecoded && `${plural(undecoded, 'other record')} could not be decoded for the filter`,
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

  return {
    element: h('div', { class: 'stack tight' },
      [filters.element, h('div', { class: 'toolbar' }, live.controls, newer, count, save)].map((part) => ifAllowed('consume', part, onTopic(find()))),
      live.notices, list.element, state.element, more),
    update(topic) {
      filters.offerPartitions(topic.primaries.length);
      if (!started) search();
      started = true;
      seen ??= topic.stats?.appended ?? null;
      const arrived = topic.stats ? topic.stats.appended - seen : 0;
      newer.hidden = !query?.newest || arrived <= 0 || live.active();
      text(newer, `Show ${plural(arrived, 'new record')}`);
    },
    close() {
      closed = true;
      endPaging();
      live.pause();
    },
  };
}
