import { ifAllowed } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { badge, h, muted, name, redraw, text } from '../lib/dom.js';
import { dialog } from '../lib/form.js';
import { duration, known, number, plural } from '../lib/format.js';
import { live } from '../lib/live.js';
import { breadcrumbs, button, filterInput, kafkaTopicLink, nameLink, section, summary } from '../widgets/page.js';
import { recall, remember } from '../lib/query.js';
import { resource } from '../widgets/resource.js';
import { table } from '../widgets/table.js';

const states = {
  Empty: ['plain', 'Idle'], Ongoing: ['good', 'Open'], PrepareCommit: ['warn', 'Committing'], PrepareAbort: ['warn', 'Aborting'],
  CompleteCommit: ['plain', 'Committed'], CompleteAbort: ['plain', 'Aborted'],
};
const notableAge = 1e6; // microseconds; a healthy pipeline always has younger transactions

const stateBadge = (state) => badge(...(states[state] ?? ['plain', state]), state);
const idQuery = (id) => `?id=${encodeURIComponent(id)}`; // an id can be "..", which a path cannot hold
const transactionLink = (id) => `#/transaction${idQuery(id)}`;
const age = (item) => (item.age === null ? '–' : duration(item.age));
const withoutID = (row) => `producer ${row.producer_id} (${row.coordinator_reachable ? 'another user’s, or ending' : 'coordinator unavailable'})`;

function partitionTable(caption, empty, first, ...more) {
  return table({
    caption, empty, key: (row) => `${row.stream_id}/${row.topic_id}/${row.partition_id}`,
    columns: [
      {
        title: 'Topic', class: 'topic', signature: (row) => row.kafka_name,
        render: (row) => nameLink(kafkaTopicLink(row.kafka_name), row.kafka_name),
      },
      { title: 'Partition', number: true, text: (row) => String(row.partition_id) },
      { title: first, number: true, minor: true, text: (row) => (row.end_offset === null ? null : known(row.first_offset) ?? '–') },
      { title: 'Blocked offsets', number: true, help: 'Consumers cannot read them until the transaction ends', text: (row) => known(row.blocked_offsets) },
      ...more,
    ],
  });
}

// blockedNotice names the oldest transaction that holds back the consumers of the selected partitions. It is advisory, and hides errors.
// Its partitions returns the blocked ones.
export function blockedNotice(path, selects = () => true) {
  const element = h('p', { class: 'warning', role: 'status' });
  let due = 0;
  let rows = [];

  async function update() {
    if (Date.now() < due) return;
    due = Infinity;
    const { partitions } = await api.get(`${path}blocked-partitions`).catch(() => ({ partitions: [] }));
    due = Date.now() + 3000;
    rows = partitions.filter((row) => row.age >= notableAge && selects(row));
    const [row] = rows;
    const id = row?.transactional_id;
    redraw(element, row ? [id, row.producer_id, rows.length] : [], () => (row ? [
      'Consumers are waiting for a transaction of ', id === null ? withoutID(row) : h('a', { href: transactionLink(id) }, name(id)),
      '. They cannot read the later records of ', h('a', { href: '#/transactions' }, plural(rows.length, 'blocked partition')), '.',
    ] : []));
  }

  return { element, update, partitions: () => rows };
}

// blockedMark follows the lag in a partition. It takes the number of blocked offsets, or undefined.
export const blockedMark = (count) => count > 0 && h('div', null, badge('warn', `${number(count)} blocked`, 'Offsets that wait for the open transaction'));

// transactionsPage lists the blocked partitions, and the open transactions or all transactional ids.
export function transactionsPage() {
  const list = table({
    caption: 'Transactions', key: (one) => one.transactional_id,
    columns: [
      { title: 'Transactional ID', class: 'topic', signature: () => 0, render: ({ transactional_id: id }) => nameLink(transactionLink(id), id) },
      { title: 'State', signature: (one) => one.state, render: (one) => stateBadge(one.state) },
      { title: 'Age', number: true, text: age },
      { title: 'Timeout', number: true, minor: true, text: (one) => duration(one.timeout) },
      { title: 'Partitions', number: true, minor: true, text: (one) => number(one.partitions_count) },
      { title: 'User', minor: true, signature: (one) => one.user, render: (one) => (one.user === null ? muted('deleted') : name(one.user)) },
    ],
  });
  const blocked = partitionTable('Blocked partitions', 'No open transaction holds consumers back.', 'Stable offset', { title: 'Age', number: true, minor: true, text: age }, {
    title: 'Transaction', class: 'topic', signature: (row) => [row.transactional_id, withoutID(row)],
    render: (row) => (row.transactional_id === null ? muted(withoutID(row)) : nameLink(transactionLink(row.transactional_id), row.transactional_id)),
  });
  const count = h('small');
  const warning = h('p', { class: 'warning', role: 'status' });
  const prefix = filterInput('ID prefix', () => source.reload());
  const state = h('select', { 'aria-label': 'State', onchange() { remember({ state: state.value }); source.reload(); } },
    h('option', { value: 'open' }, 'Open transactions'), h('option', { value: 'all', selected: recall('state') === 'all' }, 'All IDs'));
  const source = resource({
    what: 'transactions', interval: 3000, content: [warning, list.element, section('Blocked partitions', blocked.element)],
    fetch: () => Promise.all([api.get(`transactions?state=${state.value}&prefix=${encodeURIComponent(prefix.value)}`), api.get('blocked-partitions')]),
    show([page, { partitions, total, unavailable_partitions: unavailable }]) {
      text(warning, [
        !page.complete && 'A coordinator is unreachable, so some transactions may be missing.',
        page.next && `Only the first ${number(page.transactions.length)} are listed. Enter an ID prefix to find others.`,
        unavailable > 0 && `Could not check ${plural(unavailable, 'partition')}: no leader is reachable.`,
        total > partitions.length && `Only ${number(partitions.length)} of ${number(total)} blocked partitions are listed.`,
      ].filter(Boolean).join(' '));
      text(count, page.total > 0 ? `${number(page.total)}${page.complete ? '' : ' or more'}` : '');
      list.element.hidden = !page.complete && page.total === 0;
      list.setEmpty(`No ${state.value === 'open' ? 'open transactions' : 'transactional IDs'} ${prefix.value ? 'match the prefix' : 'that you can see'}.`);
      list.update(page.transactions);
      blocked.element.hidden = unavailable > 0 && total === 0;
      blocked.update(partitions);
    },
  });
  return {
    title: 'Transactions', update: source.update,
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Transactions', count), state, prefix), source.element),
  };
}

// transactionPage is the page of a transactional id with its open or last transaction.
export function transactionPage({ query }) {
  const id = new URLSearchParams(query).get('id') ?? '';
  let shown = null;
  const crumbs = breadcrumbs();
  const state = h('span');
  const totals = summary();
  const partitions = partitionTable('Partitions', '', 'First offset');
  const note = h('small');
  const actions = h('div', { class: 'actions', hidden: true }, ifAllowed('abort_transaction', button('Abort', abort), { name: id }));
  const source = resource({
    what: 'this transaction', permission: 'Manage streams', scope: 'unless you own the ID', missing: 'Transactional ID not found',
    content: [totals.element, section('Partitions', partitions.element, note)],
    fetch: () => api.get(`transaction${idQuery(id)}`).catch((error) => {
      actions.hidden = state.hidden = true;
      throw error instanceof api.Silence && !live.silent ? new Error('the transaction’s coordinator is unavailable') : error;
    }),
    show(loaded) {
      shown = loaded;
      state.hidden = false;
      actions.hidden = shown.state !== 'Ongoing';
      redraw(state, shown.state, () => stateBadge(shown.state));
      totals.update([
        ['Age', age(shown)], ['Timeout', duration(shown.timeout)], ['User', shown.user], ['Producer ID', String(shown.producer_id)],
        ['Epoch', String(shown.producer_epoch)], ['Coordinator', shown.coordinator],
      ]);
      const omitted = shown.partitions_count - shown.partitions.length;
      text(note, [omitted > 0 && `${number(omitted)} more deleted or not permitted.`, shown.group_offsets && 'It also commits offsets of Kafka groups.'].filter(Boolean).join(' '));
      partitions.setEmpty(shown.age === null ? 'No transaction is open.' : 'None to show.');
      partitions.update(shown.partitions);
    },
  });

  function abort() {
    const path = `transaction/abort${idQuery(id)}&number=${shown.number}`; // not one that begins while the dialog is open
    dialog({
      title: 'Abort this transaction?', danger: true, action: 'Abort transaction',
      words: ['Its records and offsets are discarded. The producer ', name(id), ' gets a fatal error and must be restarted. ',
        'A Flink job loses the records if they belong to a completed checkpoint.'],
      async act() {
        await api.change('POST', path);
        await source.reload();
        return 'Transaction aborted.';
      },
    });
  }

  crumbs.update([['#/transactions', 'Transactions']]);
  return {
    title: 'Transaction', update: source.update,
    element: h('div', { class: 'stack' },
      h('header', { class: 'title' }, crumbs.element, h('h1', { tabindex: -1 }, name(id, { title: null }), state), actions), source.element),
  };
}
