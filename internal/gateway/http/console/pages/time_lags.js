// The time lags in the list of groups. For each, the server reads a record per partition, so only those that the list shows or sorts by
// are fetched, one at a time.

import * as api from '../lib/api.js';
import { isGroup, isKafka } from './consumers.js';
import { totalTimeLag } from './kafka_group.js';
import { groupQuery } from '../lib/names.js';

const maxAge = 10000; // milliseconds
const unknown = 1; // as the server reports it

// measure keeps each topic's response in consumers, for the topic's other groups.
async function measure(group, consumers) {
  if (group.topic_id === undefined) return totalTimeLag(await api.get(`kafka/group${groupQuery(group.name)}`));
  const path = `streams/${group.stream_id}/topics/${group.topic_id}/consumers${isKafka(group) ? '?include=kafka_group' : ''}`;
  if (!consumers.has(path)) consumers.set(path, api.get(path));
  return (await consumers.get(path)).filter(isKafka(group) ? isKafka : isGroup).find((one) => one.name === group.name)?.waiting ?? unknown;
}

// timeLags calls changed after each measurement.
export function timeLags(changed) {
  const measured = new Map(); // by a group's link: {waiting, time}
  const wanted = new Map(); // by link: the group
  let running = false;
  let closed = false;

  async function work() {
    running = true;
    const consumers = new Map();
    for (const [link, group] of [...wanted]) {
      if (closed || document.hidden) break;
      const begin = Date.now();
      measured.set(link, { waiting: await measure(group, consumers).catch(() => unknown), time: Date.now() });
      wanted.delete(link);
      changed();
      await new Promise((resolve) => { setTimeout(resolve, Date.now() - begin); }); // at most half of the time is spent on this
    }
    running = false;
  }

  return {
    // of returns the last measurement in the form that lagAge takes, or undefined before the first. It requests one that is due.
    of(group) {
      if (!group.lag) {
        measured.delete(group.link);
        return group.lag ?? unknown;
      }
      const last = measured.get(group.link);
      if (!last || Date.now() - last.time > maxAge) wanted.set(group.link, group);
      return last?.waiting;
    },
    fetchDue() {
      if (!running) work();
    },
    close() { closed = true; },
  };
}
