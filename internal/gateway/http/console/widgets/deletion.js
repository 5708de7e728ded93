// Dialogs that delete a stream or a topic, or all its messages. Each takes the API path, and a function that returns the live data.

import * as api from '../lib/api.js';
import { name } from '../lib/dom.js';
import { dialog, sentence, tell } from '../lib/form.js';
import { plural, sum } from '../lib/format.js';
import { poll } from '../lib/live.js';
import { kafkaStream, kafkaTopicPath } from '../lib/names.js';
import { forEachPartition } from '../lib/search.js';

const nounOf = (target) => (target.topics ? 'stream' : 'topic');
const topicsOf = (target) => target.topics ?? [target];
const pathOf = (topic) => `streams/${topic.stream.id}/topics/${topic.id}`;
const belongsToKafka = (target) => (target.stream ?? target).name === kafkaStream;

// describeContents counts the records.
async function describeContents(path, find) {
  const { topics } = find();
  const blocked = await api.get(topics ? 'blocked-partitions' : `${path}/blocked-partitions`).catch(() => null);
  await poll();
  const stored = sum(topicsOf(find()).map((topic) => topic.stats?.messages ?? null));
  if (stored === null || !blocked || blocked.unavailable_partitions > 0 || blocked.total > blocked.partitions.length) return 'all records';
  return `${stored > 0 ? 'up to ' : ''}${plural(stored, 'record')}`; // some may be transaction markers
}

// ask opens the dialog that prepare describes, unless the user has left or opened another meanwhile.
async function ask(prepare) {
  const { hash } = location;
  try {
    const question = await prepare();
    if (hash === location.hash && !document.querySelector('dialog[open]')) dialog({ danger: true, ...question });
  } catch (error) {
    tell(sentence(error.message));
  }
}

export const remove = (path, find, next) => ask(async () => {
  const contents = await describeContents(path, find);
  const target = find();
  const topics = target.topics?.length ? `${plural(target.topics.length, 'topic')} and ` : '';
  return {
    title: `Delete this ${nounOf(target)}?`, action: `Delete ${nounOf(target)}`,
    words: ['This deletes ', name(target.name), ` with ${topics}${contents}, and cannot be undone.`],
    async act() {
      await api.change('DELETE', path, undefined, [target.pin]);
      location.hash = next;
      await poll();
      return sentence(`${nounOf(target)} deleted`);
    },
  };
});

export const clearTitle = (target) => `${belongsToKafka(target) ? 'Empty' : 'Purge'} ${nounOf(target)}`;

// clear deletes all messages. A purge restarts the offsets, after which running Kafka consumers skip new messages, so their topics are trimmed.
export const clear = (path, find) => ask(async () => {
  const contents = await describeContents(path, find);
  const target = find();
  const words = [`This deletes ${contents} in `, name(target.name), ' and cannot be undone. '];
  return belongsToKafka(target) || await mayHaveKafkaGroups(target) ? trimQuestion(target, words) : purgeQuestion(path, target, words);
});

async function mayHaveKafkaGroups(target) {
  for (const topic of topicsOf(target)) {
    if (topic.figures?.lag_unknown) return true;
    if (topic.figures?.groups.length === 0) continue;
    const consumers = await api.get(`${pathOf(topic)}/consumers?include=kafka_group`).catch((error) => {
      if (error.status !== 403) throw error;
      return []; // the purge is denied too
    });
    if (consumers.some((consumer) => consumer.kind === 'kafka_group')) return true;
  }
  return false;
}

function purgeQuestion(path, target, words) {
  return {
    title: `Purge this ${nounOf(target)}?`, action: `Purge ${nounOf(target)}`,
    words: [words, 'Offsets restart at 0, and consumer groups lose their committed offsets. Restart any Kafka clients afterwards.'],
    async act() {
      await api.change('DELETE', `${path}/purge`, undefined, [target.pin]);
      await poll();
      return sentence(`${nounOf(target)} purged`);
    },
  };
}

// planTrim returns the ends of the partitions that have messages. It fails if one of them cannot be trimmed.
async function planTrim(topic) {
  const [{ options }, partitions] = await Promise.all([api.get(pathOf(topic)), api.get(`${pathOf(topic)}/partitions`)]);
  if (partitions.some((partition) => partition.end_offset === null)) throw new Error(`a partition of ${topic.name} is unavailable`);
  const filled = partitions.filter((partition) => partition.end_offset > partition.start_offset);
  if (filled.length > 0 && options['cleanup.policy']?.value.includes('delete') === false) {
    throw new Error(`to empty ${topic.name}, first set its cleanup.policy to compact,delete`);
  }
  return filled.map((partition) => ({ topic, id: partition.id, end: partition.end_offset }));
}

async function trimQuestion(target, words) {
  const plan = [];
  await forEachPartition(topicsOf(target), [], async (topic) => plan.push(...await planTrim(topic)));
  let trimmed = 0;
  return {
    title: `Empty this ${nounOf(target)}?`, action: `Empty ${nounOf(target)}`,
    words: [words, 'Offsets continue, and records that arrive from now on are kept.'],
    async act() {
      for (const { topic, id, end } of plan.slice(trimmed)) {
        const records = `${kafkaTopicPath(topic.kafka_name)}/partitions/${id}/records?before=${end}`;
        await api.change('DELETE', records, undefined, [topic.pin, topic.kafka_pin]).catch((error) => {
          throw trimmed > 0 ? new Error(`${sentence(error.message)} Emptied ${trimmed} of ${plural(plan.length, 'partition')}`) : error;
        });
        trimmed++;
      }
      await poll();
      return sentence(`${nounOf(target)} emptied`);
    },
  };
}
