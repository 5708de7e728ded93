// Whether a group is catching up, as the server judges it.

import * as api from '../lib/api.js';
import { chart } from './chart.js';
import { kindsOf, marks } from './diagnosis.js';
import { badge, h, redraw } from '../lib/dom.js';
import { duration, known, number, rate } from '../lib/format.js';
import { toneOf } from '../lib/health.js';
import { summary } from './page.js';

const states = {
  caught_up: ['good', 'Caught up', 'The group has consumed all readable records.'],
  keeping_up: ['good', 'Keeping up', 'The group consumes records about as fast as they arrive.'],
  catching_up: ['good', 'Catching up', 'The group consumes records faster than they arrive.'],
  falling_behind: ['warn', 'Falling behind', 'The lag is growing. The offsets below show in which partitions.'],
  stalled: ['warn', 'Stalled', 'Records are waiting, and the committed offsets do not move. Select an offset below to see the next record.'],
};
const waiting = ['warn', 'Waiting', 'The group has consumed the records before the open transaction.'];
const unconfirmed = 'Without a complete health check, which needs the permission “Read servers”, only the rates are known.';

export const lagFormat = (n) => (n < 1e6 ? number(n) : rate(n));

// groupTrend shows a group's rates and the history of its lag. update takes the path of the trend. explain takes the findings about the
// group, which replace the verdict, and whether a transaction blocks it.
export function groupTrend() {
  const source = { history: [], now: null };
  const verdict = h('p');
  const rates = summary();
  const lag = chart({
    title: 'Lag', unit: 'records', format: lagFormat, source, absent: () => 'no sample', lines: [{ title: 'Sampled', kind: 'one', key: 'lag' }],
  });
  const content = h('div', { class: 'halves', hidden: true },
    h('section', { class: 'trend card' }, h('h2', null, 'Trend', h('small', null, 'last minute')), verdict, rates.element), lag.element);
  const absent = h('small', { hidden: true }, 'The trend is unknown. It needs a leader for each partition, and half a minute of the group’s activity.');
  let loading = false;
  let trend = null;
  let causes = { found: [], blocked: false };

  function show() {
    if (!trend) return;
    const { found, blocked } = causes;
    content.hidden = !Object.hasOwn(states, trend.state);
    absent.hidden = !content.hidden || found.length > 0;
    if (content.hidden) return;
    const [tone, title, words] = blocked && trend.state === 'caught_up' ? waiting : states[trend.state];
    const withheld = tone === 'good' && toneOf('group', found) !== 'good';
    redraw(verdict, [title, withheld, kindsOf(found)], () => {
      if (found.length > 0) return [...marks(found), ' See the diagnosis above.'];
      return withheld ? unconfirmed : [badge(tone, title), ' ', words];
    });
    rates.update([
      ['Consumed/s', known(trend.consume_rate, rate)],
      [blocked ? 'Became readable/s' : 'Produced/s', known(trend.produce_rate, rate)], // the rate excludes blocked records
      ...(trend.catch_up_seconds && found.length === 0 ? [['Caught up in', duration(trend.catch_up_seconds * 1e6)]] : []),
    ]);
    source.history = trend.lag.map(({ age, messages }) => ({ time: Date.now() - age / 1000, lag: messages }));
    source.now = source.history.at(-1);
    lag.update();
  }

  async function update(path) {
    if (loading) return;
    loading = true;
    trend = await api.get(path).catch(() => ({ state: 'unknown' }));
    loading = false;
    show();
  }

  function explain(found, blocked) {
    causes = { found, blocked };
    show();
  }

  return { element: [content, absent], update, explain };
}
