import { newTopic, renameStream } from './actions.js';
import { clear, clearTitle, remove } from './deletion.js';
import { h, name, redraw } from './dom.js';
import { breadcrumbs, button } from './page.js';
import { topicTable } from './topics.js';

// stream is the page of a stream and its topics.
export function stream({ stream: id, find }) {
  const path = `streams/${id}`;
  const crumbs = breadcrumbs();
  const title = h('h1', { tabindex: -1 });
  const list = topicTable({ withStream: false, empty: 'This stream has no topics yet.' });
  const actions = h('div', { class: 'actions' },
    button('Rename', () => renameStream(path, find())),
    button(clearTitle(find()), () => clear(path, find)),
    button('Delete stream', () => remove(path, find, '#/topics')),
    button('New topic', () => newTopic(find()), { class: 'main' }));
  crumbs.update([['#/topics', 'Topics']]);
  return {
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, crumbs.element, title, actions), list.element),
    update() {
      const found = find();
      redraw(title, [found.name], () => name(found.name, { title: null }));
      list.update(found.topics);
    },
  };
}
