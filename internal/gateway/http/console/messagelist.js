// The table of messages.

import { h, text } from './dom.js';
import { messageRows } from './message.js';
import { zone } from './zone.js';

// messageList shows messages. changed is called when their number may have changed.
export function messageList(path, changed) {
  const header = (title, kind) => h('th', { scope: 'col', class: kind }, title);
  const timeHeader = header('', 'time');
  const body = h('tbody');
  const table = h('table', { class: 'messages' }, h('caption', { class: 'unseen' }, 'Records'),
    h('thead', null, h('tr', null,
      header('Offset', 'offset'), header('Partition', 'partition'), timeHeader, header('Size', 'size number'), header('Key', 'key'), header('Value', 'preview'))),
    body);
  const element = h('div', { class: 'table', hidden: true }, table);
  let entries = []; // {message, rows}, from top to bottom
  let formats = {};

  const entryOf = (message) => ({ message, rows: messageRows(path, message, formats) });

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
    // clear also sets the number formats of the next rows: {key, value}.
    clear(chosen) {
      formats = chosen;
      body.replaceChildren();
      text(timeHeader, `Timestamp (${zone()})`);
      update([]);
    },
    append(messages) {
      const added = messages.map(entryOf);
      body.append(...added.flatMap(({ rows }) => rows));
      update([...entries, ...added]);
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
