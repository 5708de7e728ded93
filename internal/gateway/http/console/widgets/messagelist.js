// The table of messages.

import { h, text } from '../lib/dom.js';
import { messageRows } from './message.js';
import { zone } from '../lib/zone.js';

// messageList shows messages. changed is called when their number may have changed. actions has showColumn(path, shown) and
// produceButton(message).
export function messageList(path, changed, actions) {
  const header = (title, kind) => h('th', { scope: 'col', class: kind }, title);
  const timeHeader = header('', 'time');
  const valueHeader = header('Value', 'preview');
  const columnHeader = (column) => h('th', { scope: 'col', class: 'column' }, h('button', {
    type: 'button', title: `Remove the column ${column}`, 'aria-label': `Remove the column ${column}`, onclick: () => actions.showColumn(column, false),
  }, column));
  const body = h('tbody');
  const table = h('table', { class: 'messages' }, h('caption', { class: 'unseen' }, 'Records'),
    h('thead', null, h('tr', null,
      header('Offset', 'offset'), header('Partition', 'partition'), timeHeader, header('Size', 'size number'), header('Key', 'key'), valueHeader)),
    body);
  const element = h('div', { class: 'table', hidden: true }, table);
  let entries = []; // {message, rows}, from top to bottom
  let formats = {};

  const entryOf = (message) => ({ message, rows: messageRows(path, message, formats, actions) });

  function update(next) {
    entries = next;
    element.hidden = entries.length === 0;
    table.classList.toggle('keyless', !entries.some(({ message }) => message.record.key));
    changed();
  }

  return {
    element,
    messages: () => entries.map(({ message }) => message),
    count: () => entries.length,
    // clear also sets the number formats and the columns of the next rows: {key, value, columns}.
    clear(chosen) {
      formats = chosen;
      body.replaceChildren();
      for (const old of table.querySelectorAll('.column')) old.remove();
      valueHeader.before(...formats.columns.map(columnHeader));
      table.style.setProperty('--columns', formats.columns.length);
      text(timeHeader, `Timestamp (${zone()})`);
      update([]);
    },
    // append keeps the list in the order of time, although a search may be further in one partition than in another.
    append(messages, newestFirst) {
      for (const message of messages) {
        const precedes = ({ message: other }) => other.partition === message.partition
          || (newestFirst ? other.timestamp >= message.timestamp : other.timestamp <= message.timestamp);
        const at = entries.findLastIndex(precedes) + 1;
        entries.splice(at, 0, entryOf(message));
        for (const row of entries[at].rows) body.insertBefore(row, entries[at + 1]?.rows[0] ?? null);
      }
      update(entries);
    },
    // open expands the message at an offset, and reports whether it is listed.
    open(offset) {
      const entry = entries.find(({ message }) => message.offset === offset);
      entry?.rows[0].click();
      return Boolean(entry);
    },
    // prepend puts messages, given oldest first, at the top. It removes the rows beyond limit, and reports whether there were any.
    prepend(messages, limit) {
      const added = messages.toReversed().map(entryOf);
      body.prepend(...added.flatMap(({ rows }) => rows));
      const all = [...added, ...entries];
      const removed = all.splice(limit);
      for (const row of removed.flatMap(({ rows }) => rows)) row.remove();
      update(all);
      return removed.length > 0;
    },
    markDeleted(partition) {
      for (const { message, rows } of entries) if (message.partition === partition) rows[0].classList.add('deleted');
    },
    // inUse reports whether new rows would disturb the user: a message is open or has the keyboard focus, text is selected, or the top of
    // the list is scrolled out of view.
    inUse() {
      const selection = document.getSelection();
      return body.querySelector('.details:not([hidden]), :focus-visible') !== null || element.getBoundingClientRect().top < 0
        || (!selection.isCollapsed && selection.containsNode(body, true));
    },
  };
}
