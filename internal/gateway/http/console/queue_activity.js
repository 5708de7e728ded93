// The workers of a queue and its next due time. The server knows whether workers hold or await records, but not how many there are.

import { duration } from './format.js';
import { delaysConfig } from './queue_effects.js';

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
 * A queue learns a record's delivery time when a worker asks for records, so without one the next due time may be unknown.
 * @param {object} queue
 * @returns {?string} null if it is unknown
 */
export function describeNextDue(queue) {
  if (!allReported(queue)) return null;
  const [first] = activities(queue).filter((activity) => activity.next_due_ms !== null).toSorted((a, b) => a.next_due_ms - b.next_due_ms);
  if (first) return `in ${duration(first.next_due_ms * 1000)}`;
  const { backlog, locked, dead } = queue.counts;
  return queue.configs[delaysConfig] === 'true' && backlog > locked + dead ? null : '–';
}
