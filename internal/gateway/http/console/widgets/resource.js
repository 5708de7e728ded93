import { h } from '../lib/dom.js';
import { placeholder } from './page.js';

// resource keeps content up to date with what fetch returns, and shows the loading, error and permission states. After the first update it
// fetches once per interval (milliseconds) while it is visible, and reload fetches at once. After a transient error the last content stays,
// dimmed. missing is the title for 404, and scope says where the permission is required.
export function resource({ what, permission, scope, missing, content, fetch, show, interval = 2000 }) {
  const state = placeholder();
  const body = h('div', { class: 'stack', hidden: true }, content);
  let due = 0;
  let timer = 0;
  let latest = 0; // number of the newest request; responses to older ones are dropped

  async function reload() {
    const request = ++latest;
    const begin = Date.now();
    due = Infinity;
    clearTimeout(timer);
    const { data, error } = await fetch().then((result) => ({ data: result }), (failure) => ({ error: failure }));
    if (request !== latest) return;
    const pause = interval + (error ? 0 : Date.now() - begin); // an expensive request is repeated less often
    due = Date.now() + pause;
    timer = setTimeout(() => body.isConnected && !document.hidden && reload(), pause);
    body.classList.toggle('stale', Boolean(error));
    if (!error) {
      body.hidden = false;
      state.hide();
      show(data);
      return;
    }
    if (error.status === 403 || error.status === 404) body.hidden = true;
    if (error.status === 404 && missing) state.empty(missing, 'It may have been deleted.');
    else state.fail(what, error, permission, scope);
  }

  state.loading(what);
  return {
    element: h('div', { class: 'stack' }, state.element, body),
    reload,
    update() {
      if (Date.now() >= due) reload();
    },
  };
}
