import { ifAllowed, onTopic } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { kindsOf, marks } from '../widgets/diagnosis.js';
import { badge, h, name, unseen } from '../lib/dom.js';
import { dialog, field } from '../lib/form.js';
import { duration, number } from '../lib/format.js';
import { aboutConsumer, toneOf } from '../lib/health.js';
import { poll } from '../lib/live.js';
import { groupQuery } from '../lib/names.js';
import { addressOf, button, nameLink } from '../widgets/page.js';
import { describeMovements, fetchLogs, movementOf, offsetAtTime, resetReview, unknownMovement } from '../widgets/record_count.js';
import { resource } from '../widgets/resource.js';
import { forEachPartition } from '../lib/search.js';
import { seekGroup } from '../widgets/seek.js';
import { table } from '../widgets/table.js';
import { parseTime, zone } from '../lib/zone.js';

export const consumerName = (consumer) => consumer.name || `consumer ${consumer.id}`;
export const isGroup = (consumer) => consumer.kind === 'consumer_group';
export const isKafka = (consumer) => consumer.kind === 'kafka_group';
// pageOf is the address of a consumer's page, relative to that of its topic.
export const pageOf = (consumer) => (consumer.kind === 'consumer' ? `consumers/${consumer.id}` : `${isKafka(consumer) ? 'kafka-group' : 'groups'}${groupQuery(consumer.name)}`);
const types = { consumer: 'Standalone consumer', consumer_group: 'Consumer group', kafka_group: 'Kafka group' };
export const groupState = (members, found) => (members > 0 ? badge(toneOf('group', found), 'Active')
  : badge('plain', 'Empty', 'The group has no members'));

export const leftBadge = () => badge('plain', 'Not subscribed', 'No member subscribes to this topic, so its lag counts in no total or alert');

const resetActions = { consumer: 'reset_consumer', consumer_group: 'reset_group', kafka_group: 'reset_kafka_group' };

// resetButton names no standalone consumer in its check, because resetOffsets addresses one by its number.
export const resetButton = (topic, consumer, ...control) => ifAllowed(resetActions[consumer.kind], button('Reset offsets', ...control),
  onTopic(topic, consumer.kind === 'consumer' ? undefined : consumer.name));

// lagAge formats the age of the oldest unconsumed message. The server sends 1 if it could not read that message.
export const lagAge = (us) => (us === 0 ? '–' : us === 1 ? null : duration(us));
export const lagAgeColumn = {
  title: 'Time lag', number: true, minor: true, help: 'Age of the oldest record that has not been consumed',
  by: (item) => item.waiting, text: (item) => (item.lag_unknown ? null : lagAge(item.waiting)),
};

// totalLag formats the lag of one of a topic's consumers.
export const totalLag = (consumer) => (consumer.lag_unknown ? null : consumer.left ? 'not subscribed' : number(consumer.behind));

// consumers is the tab with a topic's consumer groups, standalone consumers and Kafka groups.
export function consumers(path, find) {
  const list = table({
    caption: 'Consumers', key: pageOf, empty: 'This topic has no consumer groups and no committed offsets.',
    columns: [
      {
        title: 'Name', class: 'topic', by: consumerName,
        signature: (consumer) => [consumerName(consumer), addressOf(find()), kindsOf(aboutConsumer(find(), consumer))],
        render: (consumer) => nameLink(`${addressOf(find())}/${pageOf(consumer)}`, consumerName(consumer), marks(aboutConsumer(find(), consumer))),
      },
      { title: 'Type', minor: true, text: (consumer) => types[consumer.kind] },
      { title: 'Members', number: true, text: (consumer) => (isGroup(consumer) || isKafka(consumer) ? number(consumer.members_count) : '–') },
      { title: 'Lag', number: true, by: (consumer) => consumer.behind, text: totalLag },
      lagAgeColumn,
      {
        title: unseen('Actions'), class: 'does', signature: (consumer) => [consumer.id, consumer.name],
        render: (consumer) => resetButton(find(), consumer, () => reset(consumer), { 'aria-label': `Reset offsets of ${consumerName(consumer)}` }),
      },
    ],
  });
  const source = resource({
    what: 'consumers', permission: 'Read topic', fetch: () => api.get(`${path}/consumers?include=kafka_group`), show: list.update,
    interval: 3000, // the server reads one message per partition and consumer
    content: h('section', null, h('header', null, h('small', null, 'Select a name to see its offsets and lag per partition.'),
      ifAllowed('create_group', button('New Iggy group', add), onTopic(find()))), list.element),
  });

  function reset(consumer) {
    const topic = find().kafka_name;
    if (isKafka(consumer)) seekGroup({ group: consumer.name, topics: [topic], topic, done: source.reload });
    else resetOffsets(path, find().pin, consumer, source.reload);
  }

  function add() {
    dialog({
      title: 'New consumer group', action: 'Create group', words: 'This creates a group for Iggy’s clients. Kafka’s consumers create their own groups.',
      fields: [field({ name: 'name', title: 'Name', required: true })],
      async act(values) {
        await api.change('POST', `${path}/consumer-groups`, { name: values.name }, [find().pin]);
        await Promise.all([source.reload(), poll()]);
        return 'Consumer group created.';
      },
    });
  }

  return source;
}

// describeReset says how many records the body of a reset skips and repeats.
async function describeReset(path, { kind, id, to, value, partition_id: only }) {
  const all = await api.get(`${path}/consumers?include=kafka_group`);
  const { partitions } = all.find((one) => one.kind === kind && (isKafka(one) ? one.name : one.id) === id);
  const logs = await fetchLogs(path);
  const ids = [...new Set([...logs.map((log) => log.id), ...partitions.map((one) => one.partition_id)])];
  const movements = [];
  await forEachPartition(ids.filter((one) => only === null || one === only), [], async (partition) => {
    const now = partitions.find((one) => one.partition_id === partition);
    const fixed = { first: 0, last: now?.end_offset, offset: value };
    const target = to === 'timestamp' ? await offsetAtTime(path, partition, value) : fixed[to];
    movements.push(!now || now.lag_unknown || target === null ? unknownMovement : movementOf(logs[partition], now.next_offset, target));
  });
  return describeMovements(movements);
}

// resetOffsets asks for a new position of a consumer or group, commits it and calls reload. pin is the topic's, in which no
// group id is reused.
export function resetOffsets(path, pin, consumer, reload) {
  const offset = field({ name: 'offset', title: 'Next offset to consume', type: 'number', min: 0, value: 0 });
  const time = field({ name: 'time', title: `Time (${zone()})`, type: 'datetime-local', step: 1 });
  const arrange = (to) => {
    offset.hidden = to !== 'offset';
    time.hidden = to !== 'timestamp';
  };
  const review = resetReview((body) => describeReset(path, body));
  arrange('first');
  dialog({
    title: 'Reset offsets', action: 'Reset offsets',
    words: [name(consumerName(consumer)), ` will resume from the new position. ${isGroup(consumer) || isKafka(consumer) ? 'The group must have no members.' : 'Stop it first.'}`],
    fields: [
      field({
        name: 'to', title: 'Reset to', onchange: (event) => arrange(event.target.value),
        options: [['first', 'Earliest'], ['last', 'Latest'], ['timestamp', 'Timestamp'], ['offset', 'Offset']],
      }), offset, time,
      field({ name: 'partition', title: 'Partition', type: 'number', min: 0, placeholder: 'All partitions' }), review.element,
    ],
    async act({ to, partition, ...values }) {
      const value = to === 'timestamp' ? parseTime(values.time) : to === 'offset' ? Number(values.offset) : 0;
      const body = { kind: consumer.kind, id: isKafka(consumer) ? consumer.name : consumer.id, to, value, partition_id: partition === '' ? null : Number(partition) };
      if (!await review.accepted(body)) return false;
      await api.change('POST', `${path}/consumers/reset`, body, [pin]);
      await Promise.all([reload(), poll()]);
      return 'Offsets reset.';
    },
  });
}
