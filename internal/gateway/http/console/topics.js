// The list of topics.

import { newKafkaTopic, newStream } from './actions.js';
import { ifAllowed } from './allowed.js';
import { h, muted, name, redraw, text } from './dom.js';
import { bytes, known, measuredRate, number, plural } from './format.js';
import { live, nodeLabel, nodeName, topics } from './live.js';
import { mirrorBadge } from './mirrors.js';
import { inKafkaStream, kafkaName, kafkaStream } from './names.js';
import { button, filterInput, nameLink, placeholder, topicLink, topicPath } from './page.js';
import { table } from './table.js';

export const topicLag = (topic) => (topic.lag === 0 && topic.figures.groups.length === 0 ? '–' : known(topic.lag));

// topicsPage is the page of all topics.
export function topicsPage() {
  const list = topicList();
  return {
    title: 'Topics', update: list.update,
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Topics', list.count), list.controls), list.content),
  };
}

// topicList lists all topics by their Kafka names. Streams appear only if the cluster has one besides that of Kafka's clients.
export function topicList() {
  const list = topicTable({ withStream: true, empty: 'No topics match the filter.' });
  const state = placeholder();
  const filter = filterInput('Filter topics', update);
  const count = h('small');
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
      text(count, all.length > 0 ? number(all.length) : '');
    }
    list.element.hidden = filter.hidden = rows.length === 0;
    if (rows.length > 0) state.hide();
    else if (live.streams && live.nodesError?.status === 403) state.empty('No topics', 'There is no topic that you have permission to view.');
    else if (live.streams) state.empty('No topics yet', 'Create a topic, or a stream as a namespace for the topics of Iggy’s clients.');
    else if (live.streamsError) state.fail('topics', live.streamsError);
    else state.loading('topics');
    list.update(filter.apply(rows, (topic) => [kafkaName(topic), inKafkaStream(topic) ? '' : `${topic.stream.name}/${topic.name}`]));
  }

  return {
    count, update, content: [state.element, list.element],
    controls: [filter, ifAllowed('create_stream', button('New stream', newStream)), ifAllowed('create_topic', button('New topic', newKafkaTopic, { class: 'main' }))],
  };
}

// topicTable lists topics, and streams that have none. Without withStream, the topics belong to one stream and have their names in it.
export function topicTable({ withStream, empty }) {
  const ofTopic = (format) => (topic) => (topic.primaries ? format(topic) : '');
  const stat = (key, format) => ({ number: true, by: (topic) => topic.stats?.[key] ?? -1, text: ofTopic((topic) => known(topic.stats?.[key], format)) });
  const names = (topic) => [topic.stream.name, topic.name, topic.kafka_name, topic.mirror];
  const link = (topic, title) => nameLink(topicLink(topic.stream.id, topic.id), title, mirrorBadge(topic));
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
      { title: 'Records', ...stat('messages') },
      { title: 'Size', minor: true, ...stat('bytes', bytes) },
      { title: 'Lag', number: true, help: 'Total lag of all consumer groups, in records', by: (topic) => topic.lag ?? -1, text: ofTopic(topicLag) },
      { title: 'Leaders', minor: true, help: 'The node that leads each partition', draw: (cell, topic) => drawPrimaries(cell, topic.primaries ?? []) },
    ],
  });
}

// drawPrimaries shows the node of each partition's primary, and marks those that have just moved.
function drawPrimaries(cell, primaries) {
  if (cell.marked < Date.now() - 10000) for (const old of cell.querySelectorAll('.moved')) old.classList.remove('moved');
  const chip = (node, what, moved) => h('i', {
    class: `node${node < 0 ? ' bad' : ''}${moved ? ' moved' : ''}`, title: `${what}: ${node < 0 ? 'no leader' : nodeName(node)}`,
  }, node < 0 ? '!' : nodeLabel(node));
  const names = primaries.map(nodeName);
  redraw(cell, names, () => {
    const before = cell.primaries;
    Object.assign(cell, { primaries: names, marked: Date.now() });
    if (primaries.length <= 8) return primaries.map((node, i) => chip(node, `Partition ${i}`, before && before[i] !== names[i]));
    const counts = new Map();
    for (const node of primaries) counts.set(node, (counts.get(node) ?? 0) + 1);
    return [...counts].sort((a, b) => a[0] - b[0]).map(([node, count]) => h('span', { class: 'many' }, chip(node, plural(count, 'partition')), `×${count}`));
  });
}
