// The workers of a queue and its delays. The server knows whether workers hold or await records, but not how many there are.

import { duration, plural, sum } from '../lib/format.js';
import { timestamp, zone } from '../lib/zone.js';

/** @param {object} queue */
const activities = (queue) => queue.partitions.map((partition) => partition.activity).filter(Boolean);

/** @param {object} queue */
const hasWorker = (queue) => activities(queue).some((activity) => activity.idle_ms === 0);

/** @param {object} queue */
const allReported = (queue) => queue.partitions.length > 0 && activities(queue).length === queue.partitions.length;

/**
 * @param {object} queue
 * @returns {?string} null if it is unknown
 */
export function describeWorkers(queue) {
  if (hasWorker(queue)) return 'Active';
  if (!allReported(queue)) return null;
  const idle = activities(queue).reduce((least, activity) => Math.min(least, activity.idle_ms), Infinity);
  return `None for ${duration(idle * 1000)}`;
}

/**
 * describeNextDue covers retries as well as scheduled records.
 * @param {object} queue
 * @returns {?string} null if it is unknown
 */
export function describeNextDue(queue) {
  if (!allReported(queue)) return null;
  const times = activities(queue).map((activity) => activity.next_due_ms).filter((ms) => ms !== null);
  return times.length > 0 ? `in ${duration(Math.min(...times) * 1000)}` : '–';
}

/**
 * scheduledOf counts the records that wait for their deliver-at time.
 * @param {object} queue
 * @returns {?number} null if it is unknown
 */
export const scheduledOf = (queue) => (allReported(queue) ? sum(activities(queue).map((activity) => activity.scheduled)) : null);

/**
 * describeBlocked says how many due records of an ordered queue wait for a scheduled one, and until when.
 * @param {object} queue
 * @returns {string} empty if none is known to
 */
export function describeBlocked(queue) {
  const blocking = activities(queue).filter((activity) => activity.blocked > 0);
  if (blocking.length === 0) return '';
  const count = sum(blocking.map((activity) => activity.blocked));
  const wait = Math.max(...blocking.map((activity) => activity.blocked_ms));
  // The sum varies with the time of the transfer, so seconds would flicker.
  const minute = Math.round((Date.now() + wait) / 60000);
  const until = timestamp(minute * 60e6).replace(/:00\.000$/, '');
  return `${allReported(queue) ? '' : 'At least '}${plural(count, 'due record waits', 'due records wait')} behind a scheduled record `
    + `with the same key, because the queue is ordered. The last wait ends at ${until} ${zone()} (in ${duration(wait * 1000)}). `
    + 'To end a wait sooner, cancel the scheduled record.';
}
