import { newTopic, rename } from '../widgets/actions.js';
import { ifAllowed } from '../lib/allowed.js';
import { clear, clearTitle, remove } from '../widgets/deletion.js';
import { h, name, redraw } from '../lib/dom.js';
import { breadcrumbs, button } from '../widgets/page.js';
import { topicTable } from './topics.js';

// stream is the page of a stream and its topics.
export function stream({ stream: id, find }) {
  const path = `streams/${id}`;
  const object = { stream_id: id };
  const crumbs = breadcrumbs();
  const title = h('h1', { tabindex: -1 });
  const list = topicTable({ withStream: false, empty: 'This stream has no topics yet.' });
  const actions = h('div', { class: 'actions' },
    ifAllowed('rename_stream', button('Rename', () => rename('stream', path, find()), { class: 'risky' }), object),
    ifAllowed('purge_stream', button(clearTitle(find()), () => clear(path, find), { class: 'risky' }), object),
    ifAllowed('delete_stream', button('Delete stream', () => remove(path, find, '#/topics'), { class: 'risky' }), object),
    ifAllowed('create_topic', button('New topic', () => newTopic(find()), { class: 'main' }), object));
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
