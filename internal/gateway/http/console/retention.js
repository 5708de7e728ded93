// Checks of the retention limits that a user enters.

import * as api from './api.js';
import { h } from './dom.js';
import { field } from './form.js';
import { bytes, plural, sum } from './format.js';
import { forEachPartition, searchPartition } from './search.js';

// requireUnit returns the trimmed value of a limit. It refuses a bare number, which would mean milliseconds or bytes.
export function requireUnit(key, input) {
  const value = input.trim();
  const units = key.endsWith('expiry') ? ['h', 'd'] : key.endsWith('.ms') ? ['ms', 'd'] : [' B', ' GB'];
  if (/^\+?[\d.,_ ]+$/.test(value)) throw new Error(`“${value}” needs a unit, such as ${units.map((unit) => value + unit).join(' or ')}`);
  return value;
}

const timeUnits = [
  [/^(|ms)$/, 1], [/^(s|secs?|seconds?)$/, 1e3], [/^(m|mins?|minutes?)$/, 6e4], [/^(h|hrs?|hours?)$/, 36e5], [/^(d|days?)$/, 864e5],
  [/^(w|weeks?)$/, 7 * 864e5], [/^months?$/, 30.44 * 864e5], [/^(y|years?)$/, 365.25 * 864e5],
];
const sizeUnits = [
  [/^(|b|bytes?)$/i, 1],
  ...[...'kmgtp'].flatMap((prefix, i) => [[new RegExp(`^${prefix}b?$`, 'i'), 1000 ** (i + 1)], [new RegExp(`^${prefix}ib?$`, 'i'), 1024 ** (i + 1)]]),
];

// amount reads a limit in milliseconds or bytes. It is NaN for the rarer forms, which only the server knows.
function amount(value, units) {
  if (value === undefined || /^(-1|never|none|unlimited)$/i.test(value)) return Infinity;
  const term = /([\d.]+) *([a-z]*) */gi;
  if (value === '' || value.replace(term, '') !== '') return NaN;
  return sum([...value.matchAll(term)].map(([, n, unit]) => n * units.find(([pattern]) => pattern.test(unit))?.[1]));
}

// countOlder returns how many offsets precede the first message that is younger than age, or null if that is unknown.
async function countOlder(path, partitions, age) {
  const since = Math.round((Date.now() - age) * 1000);
  let count = 0;
  return forEachPartition(since < 1e15 ? [] : partitions, [], async (partition) => { // the server takes a small number for another unit
    const { messages } = await searchPartition(path, partition.id, { since, count: 1, preview: 0 });
    count += Math.max(0, (messages[0]?.offset ?? partition.end_offset) - partition.start_offset);
  }).then(() => count, () => null);
}

// describeLosses says which of the stored messages a change of limits gives up.
async function describeLosses(path, before, after) {
  const has = (limits, policy) => limits.policy.toLowerCase().includes(policy);
  const lowered = (key, units) => has(after, 'delete') && amount(after[key], units) !== Infinity
    && !(has(before, 'delete') && (after[key] === before[key] || amount(after[key], units) >= amount(before[key], units)));
  const compacts = has(after, 'compact') && !has(before, 'compact');
  const sizeKeys = ['partitionSize', 'topicSize'].filter((key) => lowered(key, sizeUnits));
  const dropsTier = before.tiered && !after.tiered;
  if (!compacts && !dropsTier && !lowered('time', timeUnits) && sizeKeys.length === 0) return [];
  const partitions = (await api.get(`${path}/partitions`)).filter((one) => one.end_offset === null || one.end_offset > one.start_offset);
  if (partitions.length === 0) return [];
  const sizes = partitions.map((partition) => partition.bytes ?? NaN);
  const losses = compacts ? ['Compaction deletes all but the newest record of each key.'] : [];
  if (dropsTier) losses.push('Turning tiering off deletes the records that are only in the object store.');
  if (lowered('time', timeUnits)) {
    const age = amount(after.time, timeUnits);
    const count = Number.isNaN(age + sum(sizes)) ? null : await countOlder(path, partitions, age);
    const limit = /^\d+$/.test(after.time) ? `${after.time} ms` : after.time;
    if (count !== 0) losses.push(`This deletes ${count === null ? 'all records' : `up to ${plural(count, 'record')}`} older than ${limit}.`);
  }
  for (const key of sizeKeys) {
    const limit = amount(after[key], sizeUnits);
    const excess = sum((key === 'topicSize' ? [sum(sizes)] : sizes).map((size) => Math.max(0, size - limit)));
    if (Number.isNaN(excess)) losses.push(`This deletes the oldest records beyond ${after[key]}.`);
    else if (excess > 0) losses.push(`A limit of ${bytes(limit)} deletes the oldest records: about ${bytes(excess)} of ${bytes(sum(sizes))}, in whole segments.`);
  }
  return losses;
}

// lossReview is the part of a form that shows what new limits delete. Limits are what limitsOf returns.
export function lossReview(path) {
  const element = h('div', { class: 'stack tight', hidden: true });
  let reviewed = null;
  return {
    element,
    // accepted reports whether the change deletes nothing now, or the user has agreed to these limits.
    async accepted(before, after) {
      if (reviewed === JSON.stringify(after) && element.querySelector('input').checked) return true;
      const losses = await describeLosses(path, before, after);
      reviewed = JSON.stringify(after);
      element.hidden = losses.length === 0;
      element.replaceChildren(h('p', { class: 'warning', role: 'alert' }, `Not saved yet. ${losses.join(' ')}`),
        field({ title: 'Delete these records', type: 'checkbox' }));
      element.querySelector('input').focus();
      return element.hidden;
    },
  };
}
