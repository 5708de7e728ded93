import * as api from '../lib/api.js';
import { h, text } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { filterInput } from './page.js';
import { resource } from './resource.js';

const limit = 500;

// searchedList is a page for ACLs or quotas, of which there may be 100,000. The node searches them, and sends the first matches.
export function searchedList({ title, what, path, list, empty, controls, notice }) {
  const count = h('small');
  const warning = h('p', { class: 'warning', role: 'status' });
  const search = filterInput(`Search ${what}`, () => source.reload());
  const source = resource({
    what, permission: 'Read users', interval: 5000, content: [notice, warning, list.element],
    fetch: () => api.get(`${path}?limit=${limit}&search=${encodeURIComponent(search.value.trim())}`),
    show(page) {
      text(count, page.total > 0 ? number(page.total) : '');
      text(warning, page.next ? `Only the first ${number(page[path].length)} are listed. Search to find others.` : '');
      list.setEmpty(search.value.trim() ? `No ${what} match the search.` : empty);
      list.update(page[path]);
    },
  });
  return {
    title, update: source.update, reload: source.reload,
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, title, count), search, controls), source.element),
  };
}
