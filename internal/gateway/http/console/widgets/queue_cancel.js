// Dialogs that cancel scheduled records. They take the queue as it was shown, with its pins.

import * as api from '../lib/api.js';
import { h, name, text } from '../lib/dom.js';
import { dialog, field } from '../lib/form.js';
import { plural } from '../lib/format.js';
import { encodings, toBase64 } from './produce.js';
import { pathOf } from './queue_actions.js';
import { dueTime, hasWholeKey, keyPreview, valuePreview } from './scheduled_record.js';
import { zone } from '../lib/zone.js';

const labels = {
  record: { title: 'Cancel this record?', action: 'Cancel record' },
  key: { title: 'Cancel all records with this key?', action: 'Cancel records' },
};

/** @param {object} queue */
const consequence = (queue) => [
  name(queue.name), ' never delivers a canceled record, unless the queue is reset to an earlier position. ',
  'The topic and its other readers keep the record.',
];

/**
 * cancel reloads after a failure too, which may have canceled some records.
 * @param {object} queue
 * @param {{partition_id: number, offset: number} | {key: string}} selection
 * @param {() => Promise<void>} reload
 * @returns {Promise<string>} the confirmation
 */
async function cancel(queue, selection, reload) {
  const { canceled } = await api.change('POST', `${pathOf(queue)}/cancel`, selection, queue.pins).finally(() => void reload());
  if (canceled > 0) return `Canceled ${plural(canceled, 'record')}.`;
  if ('key' in selection) throw new Error('Nothing was canceled: no scheduled record has this key');
  throw new Error('Nothing was canceled: the record has been delivered, canceled or deleted already');
}

/**
 * cancelRecord cancels one listed record, or all with its key.
 * @param {object} queue
 * @param {import('./scheduled_record.js').Scheduled} record
 * @param {() => Promise<void>} reload
 */
export function cancelRecord(queue, record, reload) {
  const facts = [
    ['Due', `${dueTime(record)} ${zone()}`], ['Offset', `${record.offset} in partition ${record.partition_id}`],
    ['Key', keyPreview(record)], ['Value', valuePreview(record)],
  ];
  const options = [['record', 'Only this record'], ['key', 'All scheduled records with this key']];
  const element = dialog({
    ...labels.record, dismiss: 'Close', danger: true, words: consequence(queue),
    fields: [
      h('dl', { class: 'scheduled-facts' }, facts.map(([title, shown]) => [h('dt', null, title), h('dd', null, shown)])),
      hasWholeKey(record) && field({ name: 'scope', title: 'Apply to', options, onchange: (event) => relabel(event.target.value) }),
    ],
    act({ scope }) {
      const selection = scope === 'key' ? { key: record.key } : { partition_id: record.partition_id, offset: record.offset };
      return cancel(queue, selection, reload);
    },
  });

  /** @param {string} scope */
  function relabel(scope) {
    text(element.querySelector('h2'), labels[scope].title);
    text(element.querySelector('button.danger'), labels[scope].action);
  }
}

/**
 * cancelKey asks for a key, whose records need not be on the listed page.
 * @param {object} queue
 * @param {() => Promise<void>} reload
 */
export function cancelKey(queue, reload) {
  dialog({
    ...labels.key, dismiss: 'Close', danger: true, words: consequence(queue),
    fields: [
      field({ name: 'key', title: 'Key', required: true, help: 'The whole key. Only scheduled records are canceled, in all partitions.' }),
      field({ name: 'encoding', title: 'Key encoding', options: encodings }),
    ],
    act: ({ key, encoding }) => cancel(queue, { key: toBase64('key', key, encoding) }, reload),
  });
}
