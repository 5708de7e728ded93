import { h, keyed, redraw, text, value } from '../lib/dom.js';
import { number } from '../lib/format.js';

const collator = new Intl.Collator(undefined, { numeric: true });

// table shows items. A column has a title and one of: text(item), where null means unknown; render(item), which is called again when
// signature(item) changes; or draw(cell, item), which updates the cell itself.
// by(item) sorts by the column, numbers from the highest on. minor columns give way on narrow screens.
// It shows atOnce rows; more are a click away.
export function table({ caption, columns, key, empty, sort = null, atOnce = 100 }) {
  let items = [];
  let most = atOnce;
  let order = sort; // {column, down}
  const body = h('tbody');
  const more = h('button', { type: 'button', class: 'more', hidden: true, onclick: () => { most += atOnce; show(); } });
  const none = h('p', { class: 'empty', hidden: true }, empty);
  const heads = columns.map((column, i) => {
    const title = column.by ? h('button', { type: 'button', onclick: () => sortBy(i) }, column.title) : column.title;
    return h('th', { scope: 'col', class: classes(column), title: column.help }, title);
  });

  function classes(column) {
    return [column.number && 'number', column.minor && 'minor', column.class].filter(Boolean).join(' ') || null;
  }

  function sortBy(i) {
    const down = Boolean(columns[i].number);
    order = order?.column === i ? { column: i, down: !order.down } : { column: i, down };
    show();
  }

  function fill(cell, column, item) {
    if (column.draw) column.draw(cell, item);
    else if (column.render) redraw(cell, column.signature(item), () => column.render(item));
    else value(cell, column.text(item));
  }

  function make() {
    const cells = columns.map((column, i) => h(i === 0 ? 'th' : 'td', { scope: i === 0 ? 'row' : null, class: classes(column) }));
    return {
      element: h('tr', null, cells),
      update: (item) => columns.forEach((column, i) => fill(cells[i], column, item)),
    };
  }

  function show() {
    let list = items;
    if (order) {
      const by = columns[order.column].by;
      const compare = (a, b) => (typeof a === 'string' ? collator.compare(a, b) : a - b);
      list = items.toSorted((a, b) => (order.down ? compare(by(b), by(a)) : compare(by(a), by(b))));
    }
    heads.forEach((head, i) => {
      if (order?.column === i) head.setAttribute('aria-sort', order.down ? 'descending' : 'ascending');
      else head.removeAttribute('aria-sort');
    });
    keyed(body, list.slice(0, most), key, make);
    more.hidden = list.length <= most;
    text(more, `Show ${number(Math.min(atOnce, list.length - most))} more of ${number(list.length)}`);
    none.hidden = items.length > 0;
    grid.hidden = items.length === 0;
  }

  const grid = h('table', { hidden: true }, h('caption', { class: 'unseen' }, caption), h('thead', null, h('tr', null, heads)), body);
  return {
    element: h('div', { class: 'table' }, grid, none, more),
    setEmpty: (words) => text(none, words),
    update(now) {
      items = now;
      show();
    },
  };
}
