// The section of a queue's page that lists its scheduled records.

import { ifAllowed, onTopic } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { h, muted, text, unseen } from '../lib/dom.js';
import { duration, known, number } from '../lib/format.js';
import { addressOf, button, recordLink, section, summary } from './page.js';
import { addressable, pathOf } from './queue_actions.js';
import { scheduledOf } from './queue_activity.js';
import { cancelKey, cancelRecord } from './queue_cancel.js';
import { resource } from './resource.js';
import { dueTime, keyPreview, valuePreview } from './scheduled_record.js';
import { table } from './table.js';
import { zone } from '../lib/zone.js';

const pageSize = 10;
const interval = 5000; // milliseconds; each request reads records on every primary

/** @typedef {import('./scheduled_record.js').Scheduled} Scheduled */

/**
 * @typedef {object} Page
 * @property {object} queue as it was shown before the request, so its pins are no newer than the records
 * @property {string[]} cursors of the pages from the second to this one
 * @property {Scheduled[]} messages
 * @property {?string} next
 * @property {Scheduled} [first] of the whole schedule
 */

/**
 * fetchPage returns the first page instead of a later one whose records have all become due or been canceled.
 * @param {object} queue
 * @param {string[]} cursors
 * @returns {Promise<Page>}
 */
async function fetchPage(queue, cursors) {
  const list = (parameters) => api.get(`${pathOf(queue)}/scheduled?${new URLSearchParams(parameters)}`);
  if (cursors.length === 0) {
    const page = await list({ limit: pageSize });
    return { ...page, queue, cursors, first: page.messages[0] };
  }
  const [page, beginning] = await Promise.all([list({ limit: pageSize, after: cursors.at(-1) }), list({ limit: 1 })]);
  if (page.messages.length === 0) return fetchPage(queue, []);
  return { ...page, queue, cursors, first: beginning.messages[0] };
}

/**
 * timeLeft uses the browser's clock, which may be ahead of the server's.
 * @param {Scheduled} record
 * @returns {string}
 */
function timeLeft(record) {
  const left = record.due - Date.now() * 1000;
  return left < 1e6 ? 'now' : `in ${duration(left)}`;
}

/**
 * @param {object} topic its live data
 * @param {(record: Scheduled) => Element} cancelButton
 */
function scheduleTable(topic, cancelButton) {
  const link = (record) => recordLink(addressOf(topic), record.partition_id, record.offset);
  return table({
    caption: 'Scheduled records', key: (record) => `${record.partition_id}/${record.offset}/${record.due}`,
    empty: 'No scheduled records. A producer schedules one with the header deliver-at.',
    columns: [
      {
        title: `Due (${zone()})`, class: 'due', signature: timeLeft,
        render: (record) => [h('time', null, dueTime(record)), ' ', h('small', null, timeLeft(record))],
      },
      { title: 'Partition', number: true, minor: true, text: (record) => String(record.partition_id) },
      { title: 'Offset', number: true, signature: link, render: (record) => h('a', { href: link(record) }, String(record.offset)) },
      { title: 'Key', class: 'key', signature: (record) => record.key, render: keyPreview },
      { title: 'Value', class: 'value', minor: true, signature: (record) => record.value, render: valuePreview },
      { title: unseen('Actions'), class: 'does', signature: () => 0, render: cancelButton },
    ],
  });
}

/**
 * scheduleSection is for a queue that allows delays. It fetches its records from the first update on, while it is in the document.
 * @param {string} queueName
 * @param {object} topic its live data
 * @param {() => Promise<void>} reloadPage
 */
export function scheduleSection(queueName, topic, reloadPage) {
  let queue = null;
  /** @type {?Page} */
  let shown = null;
  let cursors = [];

  const offer = (control) => ifAllowed('cancel_scheduled', control, onTopic(topic, queueName));
  const cancelButton = (record) => offer(button('Cancel', () => cancelRecord(shown.queue, record, reloadPage), {
    'aria-label': `Cancel offset ${record.offset} of partition ${record.partition_id}`,
  }));
  const list = scheduleTable(topic, cancelButton);
  const totals = summary('inline');
  const position = h('small');
  const earlier = button('Earlier', () => turnTo(shown.cursors.slice(0, -1)));
  const later = button('Later', () => turnTo([...shown.cursors, shown.next]));
  const paging = h('nav', { class: 'paging', 'aria-label': 'Pages of the schedule' }, position, earlier, later);
  const source = resource({
    what: 'the schedule', permission: 'Consume', scope: 'on the topic, and that no ACL denies reading the queue', interval, show,
    content: h('div', { class: 'stack tight schedule' }, list.element, paging), fetch: () => fetchPage(queue, cursors),
  });

  /** @param {string[]} wanted */
  function turnTo(wanted) {
    cursors = wanted;
    source.reload();
  }

  /** @param {Page} page */
  function show(page) {
    shown = page;
    cursors = page.cursors;
    list.update(page.messages);
    text(position, `Page ${number(cursors.length + 1)}`);
    earlier.disabled = cursors.length === 0;
    later.disabled = page.next === null;
    paging.hidden = earlier.disabled && later.disabled;
    showTotals();
  }

  // The queue's own next due time is not used, because it may be that of a retry.
  function showTotals() {
    const entries = [['Scheduled', known(scheduledOf(queue))]];
    if (shown?.first) entries.push(['Next', timeLeft(shown.first)]);
    totals.update(entries);
  }

  const listable = addressable(queueName);
  const content = listable ? source.element : muted('Use “whippet queue scheduled” to list the records of a queue with this name.');
  const byKey = listable && offer(button('Cancel by key', () => cancelKey(queue, reloadPage)));
  const element = section('Schedule', content, totals.element, byKey);
  return {
    element,
    reload: () => (listable && element.isConnected ? source.reload() : undefined),
    /** @param {object} status of the queue */
    update(status) {
      queue = status;
      showTotals();
      if (listable) source.update();
    },
  };
}
