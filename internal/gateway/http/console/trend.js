// Whether a group is catching up, as the server judges it.

import * as api from './api.js';
import { chart } from './chart.js';
import { badge, h, redraw } from './dom.js';
import { duration, known, number, rate } from './format.js';
import { summary } from './page.js';

const states = {
  caught_up: ['good', 'Caught up', 'The group has consumed all records.'],
  keeping_up: ['good', 'Keeping up', 'The group consumes records about as fast as they arrive.'],
  catching_up: ['good', 'Catching up', 'The group consumes records faster than they arrive.'],
  falling_behind: ['warn', 'Falling behind', 'Records arrive faster than the group consumes them.'],
  stalled: ['warn', 'Stalled', 'Records are waiting, and the committed offsets do not move. Select an offset below to see the next record.'],
};

export const lagFormat = (n) => (n < 1e6 ? number(n) : rate(n));

// groupTrend shows a group's rates and the history of its lag. update takes the path of the trend.
export function groupTrend() {
  const source = { history: [], now: null };
  const verdict = h('p');
  const rates = summary();
  const lag = chart({
    title: 'Lag', unit: 'records', format: lagFormat, source, absent: () => 'no sample', lines: [{ title: 'Sampled', kind: 'one', key: 'lag' }],
  });
  const content = h('div', { class: 'halves', hidden: true },
    h('section', { class: 'trend card' }, h('h2', null, 'Trend', h('small', null, 'last minute')), verdict, rates.element), lag.element);
  const absent = h('small', { hidden: true }, 'The trend is unknown. It appears once the group has been active for half a minute.');
  let loading = false;

  function show(trend) {
    const [tone, title, words] = states[trend.state];
    redraw(verdict, title, () => [badge(tone, title), ' ', words]);
    rates.update([
      ['Consumed/s', known(trend.consume_rate, rate)], ['Produced/s', known(trend.produce_rate, rate)],
      ...(trend.catch_up_seconds ? [['Caught up in', duration(trend.catch_up_seconds * 1e6)]] : []),
    ]);
    source.history = trend.lag.map(({ age, messages }) => ({ time: Date.now() - age / 1000, lag: messages }));
    source.now = source.history.at(-1);
    lag.update();
  }

  async function update(path) {
    if (loading) return;
    loading = true;
    const trend = await api.get(path).catch(() => ({ state: 'unknown' }));
    loading = false;
    absent.hidden = Object.hasOwn(states, trend.state);
    content.hidden = !absent.hidden;
    if (absent.hidden) show(trend);
  }

  return { element: [content, absent], update };
}
