import { h, muted, redraw, text } from '../lib/dom.js';
import { live, span } from '../lib/live.js';
import { timeOfDay, zone } from '../lib/zone.js';

const width = 300;
const height = 100;
const maxGap = 60000; // milliseconds between two points that are still joined

// chart plots the history. A line has a title, a kind that selects its colour, and the key of its value in a point. The legend shows the
// current values, or those under the pointer. absent(point) may name the reason why a value is null.
export function chart({ title, lines, format, unit, absent, source }) {
  const values = lines.map(() => h('dd'));
  const areas = lines.map((line) => h('path', { class: `area ${line.kind}` }));
  const paths = lines.map((line) => h('path', { class: `line ${line.kind}` }));
  const grid = [0, 0.5, 1].map((y) => h('line', { class: 'grid', x1: 0, x2: width, y1: y * height, y2: y * height }));
  const cursor = h('line', { class: 'cursor', y1: 0, y2: height });
  const ticks = [1, 0.5, 0].map((share) => [share, h('span')]);
  const since = h('span');
  const when = h('span');
  const plot = h('svg', { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img' }, grid, areas, paths, cursor);
  let pointer = null; // horizontal position, 0 to 1

  plot.addEventListener('pointermove', (event) => {
    const box = plot.getBoundingClientRect();
    pointer = (event.clientX - box.left) / box.width;
    update();
  });
  plot.addEventListener('pointerleave', () => {
    pointer = null;
    update();
  });

  function update() {
    const { history, now } = source ?? live;
    const end = now?.time ?? Date.now();
    const points = history.filter((point) => point.time >= end - span && point[lines[0].key] !== undefined);
    const minutes = Math.max(1, Math.ceil((end - (points[0]?.time ?? end)) / 60000));
    const x = (time) => (width * (1 - (end - time) / (minutes * 60000))).toFixed(1);
    const measured = points.flatMap((point) => lines.map((line) => point[line.key])).filter(Number.isFinite);
    const highest = Math.max(0, ...measured);
    const scale = ceiling(highest);
    lines.forEach(({ key }, i) => {
      const runs = segments(points, key).map((run) => ({
        run, path: run.map((point) => `${x(point.time)} ${(height * (1 - point[key] / scale)).toFixed(1)}`).join('L'),
      }));
      paths[i].setAttribute('d', runs.map(({ path }) => `M${path}h0`).join('')); // h0 makes a single point visible
      areas[i].setAttribute('d', runs.map(({ run, path }) => `M${path}V${height}H${x(run[0].time)}Z`).join(''));
    });
    const hovered = pointer !== null && points.length > 0 && nearest(points, end - minutes * 60000 * (1 - pointer));
    cursor.classList.toggle('visible', Boolean(hovered));
    if (hovered) for (const attribute of ['x1', 'x2']) cursor.setAttribute(attribute, x(hovered.time));
    const point = hovered || now;
    lines.forEach(({ key }, i) => {
      const n = point?.[key];
      const shown = Number.isFinite(n) ? format(n) : n === undefined ? '…' : absent?.(point) || 'unknown';
      redraw(values[i], shown, () => (Number.isFinite(n) ? shown : muted(shown)));
    });
    for (const [share, tick] of ticks) text(tick, measured.length === 0 ? '' : share === 0 ? '0' : format(scale * share));
    text(since, `${minutes} min ago`);
    text(when, hovered ? `${timeOfDay(hovered.time)} ${zone()}` : 'now');
    plot.setAttribute('aria-label', `${title} in the last ${minutes} min: ${measured.length > 0 ? `peak ${format(highest)}` : 'no data'}`);
  }

  return {
    element: h('section', { class: 'chart card' },
      h('h2', null, title, h('small', null, unit)),
      h('dl', null, lines.map((line, i) => h('div', { class: line.kind }, h('dt', null, line.title), values[i]))),
      h('div', { class: 'plot' }, h('div', { class: 'ticks', 'aria-hidden': 'true' }, ticks.map(([, tick]) => tick)), plot,
        h('div', { class: 'scale', 'aria-hidden': 'true' }, since, when))),
    update,
  };
}

// segments splits a series where a value is unknown or points are missing.
function segments(points, key) {
  const runs = [[]];
  for (const point of points) {
    if (point[key] === null || point.time - runs.at(-1).at(-1)?.time > maxGap) runs.push([]);
    if (Number.isFinite(point[key])) runs.at(-1).push(point);
  }
  return runs.filter((run) => run.length > 0);
}

const nearest = (points, time) => points.reduce((best, point) => (Math.abs(point.time - time) < Math.abs(best.time - time) ? point : best));

// ceiling rounds up to a number whose half is round too.
function ceiling(n) {
  if (n <= 2) return 2;
  const unit = 10 ** Math.floor(Math.log10(n));
  return [1, 2, 4, 6, 8, 10].find((step) => step * unit >= n) * unit;
}
