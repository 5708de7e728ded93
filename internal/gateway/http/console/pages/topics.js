// The list of topics.

import { newKafkaTopic, newStream } from '../widgets/actions.js';
import { ifAllowed } from '../lib/allowed.js';
import { kindsOf, marks, unmarkedNotice } from '../widgets/diagnosis.js';
import { h, muted, name, text } from '../lib/dom.js';
import { bytes, duration, known, measuredRate, number, plural } from '../lib/format.js';
import { aboutListedTopic } from '../lib/health.js';
import { live, topics } from '../lib/live.js';
import { mirrorBadge } from './mirrors.js';
import { inKafkaStream, kafkaName, kafkaStream } from '../lib/names.js';
import { button, filterInput, nameLink, placeholder, section, topicLink, topicPath } from '../widgets/page.js';
import { table } from '../widgets/table.js';

export const topicLag = (topic) => (topic.lag === 0 && topic.figures.groups.length === 0 ? '–' : known(topic.lag));

// The count of a topic's or partition's records, which the server takes from their offsets.
export const storedColumn = {
  title: 'Records + markers', minor: true, help: 'Stored records, including aborted ones and the marker that ends each transaction',
};

const busiest = 5; // topics on the overview

function retention({ cleanup, max_age: age, max_partition_size: partition, max_topic_size: total }) {
  const limits = [known(age, duration), known(partition, (n) => `${bytes(n)}/partition`), known(total, bytes)];
  return limits.filter(Boolean).join(', ') || (cleanup.includes('delete') ? 'unlimited' : '–');
}

// The table compares the digits in a string as a number, and puts letters after them.
const retentionRank = (policy) => String(policy.max_age ?? `size ${policy.max_topic_size ?? policy.max_partition_size ?? retention(policy)}`);

// policyLine replaces the columns that a phone has no room for.
function policyLine(policy) {
  const parts = [policy.cleanup.includes('compact') && 'compact', policy.cleanup.includes('delete') && retention(policy), plural(policy.replication_factor, 'replica')];
  return h('small', { class: 'phone-only', 'data-text': parts.filter(Boolean).join(' · ') });
}

const newTopicButton = () => ifAllowed('create_topic', button('New topic', newKafkaTopic, { class: 'main' }));

// topicsPage is the page of all topics.
export function topicsPage() {
  const filter = filterInput('Filter topics', update);
  const list = topicList((rows) => filter.apply(rows, (topic) => [kafkaName(topic), inKafkaStream(topic) ? '' : `${topic.stream.name}/${topic.name}`]));
  const count = h('small');
  const unmarked = unmarkedNotice('topic');
  const another = ifAllowed('create_stream', button('New stream', newStream));
  const first = ifAllowed('create_stream', h('small', null, 'Iggy’s clients keep their topics in streams.', button('New stream', newStream, { class: 'quiet' })));

  function update() {
    const { total, withStreams } = list.update();
    text(count, total > 0 ? number(total) : '');
    unmarked.update();
    filter.hidden = total === 0 && !withStreams;
    another.hidden = !withStreams;
    first.hidden = withStreams;
  }

  return {
    title: 'Topics', update,
    element: h('div', { class: 'stack' },
      h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Topics', count), filter, another, newTopicButton()), unmarked.element, list.content, first),
  };
}

// busiestTopics is the section of the overview with the topics that receive the most records, and then the largest.
export function busiestTopics() {
  // Rates are compared by their magnitude, so that similar topics do not swap places with each poll.
  const load = (topic) => Math.ceil(Math.log2(1 + (topic.rate ?? 0)));
  const list = topicList((rows) => rows.toSorted((a, b) => load(b) - load(a) || (b.stats?.bytes ?? 0) - (a.stats?.bytes ?? 0)).slice(0, busiest));
  const all = h('a', { href: '#/topics' });
  return {
    element: section('Busiest topics', list.content, all, newTopicButton()),
    update() {
      const { total } = list.update();
      all.hidden = total <= busiest;
      text(all, `All ${plural(total, 'topic')}`);
    },
  };
}

// topicList lists the topics that select(rows) returns, by their Kafka names. Streams appear only if the cluster has one besides that of
// Kafka's clients.
function topicList(select) {
  const list = topicTable({ withStream: true, empty: 'No topics match the filter.' });
  const state = placeholder();
  let facts = { total: 0, withStreams: false };
  let source = null; // the streams from which rows was built
  let rows = [];

  function update() {
    if (source !== live.streams) {
      source = live.streams;
      const all = topics().map((topic) => [kafkaName(topic), topic]).sort(([a], [b]) => (a < b ? -1 : 1)).map(([, topic]) => topic);
      const withStreams = (source ?? []).some((stream) => stream.name !== kafkaStream) || !all.every(inKafkaStream);
      const bare = withStreams ? source.filter((stream) => stream.topics.length === 0) : [];
      rows = [...all, ...bare.map((stream) => ({ stream, key: `${stream.id}`, name: '' }))];
      list.element.classList.toggle('without-streams', !withStreams);
      facts = { total: all.length, withStreams };
    }
    list.element.hidden = rows.length === 0;
    if (rows.length > 0) state.hide();
    else if (live.streams && live.nodesError?.status === 403) state.empty('No topics', 'There is no topic that you have permission to view.');
    else if (live.streams) state.empty('No topics yet', 'Create one here, or with any client.');
    else if (live.streamsError) state.fail('topics', live.streamsError);
    else state.loading('topics');
    list.update(select(rows));
    return facts;
  }

  return { update, content: [state.element, list.element] };
}

// topicTable lists topics, and streams that have none. Without withStream, the topics belong to one stream and have their names in it.
export function topicTable({ withStream, empty }) {
  const ofTopic = (format) => (topic) => (topic.primaries ? format(topic) : '');
  const stat = (key, format) => ({ number: true, by: (topic) => topic.stats?.[key] ?? -1, text: ofTopic((topic) => known(topic.stats?.[key], format)) });
  const setting = (format, rank = format) => ({ by: (topic) => known(topic.policy, rank) ?? '', text: ofTopic((topic) => known(topic.policy, format)) });
  const names = (topic) => [topic.stream.name, topic.name, topic.kafka_name, topic.mirror, topic.policy, kindsOf(aboutListedTopic(topic))];
  const link = (topic, title) => [
    nameLink(topicLink(topic.stream.id, topic.id), title, [mirrorBadge(topic), marks(aboutListedTopic(topic))]),
    topic.policy && policyLine(topic.policy),
  ];
  const naming = withStream ? [
    {
      title: 'Topic', class: 'topic', help: 'The name that Kafka’s clients use', by: kafkaName, signature: names,
      render: (topic) => (topic.primaries ? link(topic, kafkaName(topic)) : topicPath(topic.stream)),
    },
    {
      title: 'Stream / topic', class: 'topic in-stream', minor: true, help: 'The names that Iggy’s clients use',
      by: (topic) => `${topic.stream.name}/${topic.name}`, signature: names, render: (topic) => topic.primaries && topicPath(topic.stream, topic),
    },
  ] : [
    { title: 'Topic', class: 'topic', by: (topic) => topic.name, signature: names, render: (topic) => link(topic, topic.name) },
    {
      title: 'Kafka name', class: 'topic', minor: true, by: kafkaName, signature: names,
      render: (topic) => h('div', { class: 'path' }, topic.kafka_name ? name(topic.kafka_name) : muted('none')),
    },
  ];
  return table({
    caption: 'Topics', key: (topic) => topic.key, empty,
    columns: [
      ...naming,
      { title: 'Partitions', number: true, minor: true, by: (topic) => topic.primaries?.length ?? -1, text: ofTopic((topic) => number(topic.primaries.length)) },
      { title: 'In/s', number: true, help: 'Records received per second', by: (topic) => topic.rate ?? -1, text: ofTopic((topic) => measuredRate(topic.rate)) },
      { ...storedColumn, ...stat('messages') },
      { title: 'Size', ...stat('bytes', bytes) },
      { title: 'Lag', number: true, help: 'Total lag of all consumer groups, in records', by: (topic) => topic.lag ?? -1, text: ofTopic(topicLag) },
      { title: 'Retention', class: 'nowrap', minor: true, help: 'The age or size at which records are deleted', ...setting(retention, retentionRank) },
      { title: 'Cleanup', minor: true, help: 'Cleanup policy', ...setting((policy) => policy.cleanup) },
      { title: 'Replicas', number: true, minor: true, help: 'Replication factor', ...setting((policy) => String(policy.replication_factor)) },
    ],
  });
}
