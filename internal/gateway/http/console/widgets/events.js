// The events that the node has kept, together with this tab's lost connections.

import * as api from '../lib/api.js';
import { h, redraw } from '../lib/dom.js';
import { live, mayReadServers } from '../lib/live.js';
import { section } from './page.js';
import { timeOfDay, timestamp, zone } from '../lib/zone.js';

const dayOf = (ms) => timestamp(ms * 1000).slice(0, 10);

function eventRow({ time, what, bad }) {
  const day = dayOf(time) !== dayOf(Date.now()) && h('small', { class: 'description' }, dayOf(time));
  return h('li', { class: bad && 'bad' }, h('time', null, day, timeOfDay(time)), h('span', null, what));
}

export function events() {
  const list = h('ol', { class: 'events card', tabindex: 0, 'aria-label': 'Events' });
  const element = section(['Events', h('small', null, zone())], list);
  let kept = [];
  let loading = false;

  function draw() {
    const all = [...live.events, ...kept].sort((a, b) => b.time - a.time);
    redraw(list, [all, dayOf(Date.now())], () => all.map(eventRow));
    element.hidden = all.length === 0;
  }

  async function update() {
    draw();
    if (loading || !mayReadServers()) return; // without the permission, each denial would be audited
    loading = true;
    const response = await api.get('cluster/events').catch(() => null); // the last known ones stay
    loading = false;
    if (response) kept = response.events.map(({ time, text, bad }) => ({ time: time / 1000, what: text, bad }));
    draw();
  }

  return { element, update };
}
