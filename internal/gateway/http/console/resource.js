import { h } from './dom.js';
import { placeholder } from './page.js';

// resource keeps content up to date with what fetch returns, and shows the loading, error and permission states. update fetches at most
// once per interval (milliseconds), and reload at once. After a transient error the last content stays, dimmed. missing is the title for 404.
export function resource({ what, permission, missing, content, fetch, show, interval = 1500 }) {
  const state = placeholder();
  const body = h('div', { class: 'stack', hidden: true }, content);
  let due = 0;
  let latest = 0; // number of the newest request; responses to older ones are dropped

  async function reload() {
    const request = ++latest;
    due = Infinity;
    const { data, error } = await fetch().then((result) => ({ data: result }), (failure) => ({ error: failure }));
    if (request !== latest) return;
    due = Date.now() + interval;
    body.classList.toggle('stale', Boolean(error));
    if (!error) {
      body.hidden = false;
      state.hide();
      show(data);
      return;
    }
    if (error.status === 403 || error.status === 404) body.hidden = true;
    if (error.status === 404 && missing) state.empty(missing, 'It may have been deleted.');
    else state.fail(what, error, permission);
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
