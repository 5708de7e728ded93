// The list of queues, and the status of one. Changes are made with the CLI.

import * as api from './api.js';
import { badge, h, name, redraw } from './dom.js';
import { duration, known } from './format.js';
import { breadcrumbs, facts, filterInput, nameLink, namedTopicLink, section, summary, topicLink, topicPath } from './page.js';
import { resource } from './resource.js';
import { table } from './table.js';

const permission = 'Read topic';
const interval = 3000; // milliseconds; each request reaches every primary
const listed = 5; // problems

// A queue's name can be anything, including "..", which a path cannot hold.
const queueLink = (queue) => `${namedTopicLink({ name: queue.stream }, { name: queue.topic })}/queue?name=${encodeURIComponent(queue.name)}`;
const millis = (ms) => (ms === 0 ? '–' : duration(ms * 1000));

const counts = [
  { field: 'backlog', title: 'Backlog', help: 'All unfinished messages' },
  { field: 'locked', title: 'Locked', minor: true, help: 'Messages that workers are processing' },
  { field: 'delayed', title: 'Delayed', minor: true, help: 'Messages that wait for their redelivery' },
  { field: 'dead', title: 'Dead', minor: true, help: 'Rejected messages that wait to be sent to the dead-letter topic' },
  { field: 'oldest_age_ms', title: 'Oldest', format: millis, help: 'Age of the oldest unfinished message' },
].map(({ field, format, ...column }) => ({
  ...column, number: true, by: (row) => row.counts?.[field] ?? -1, text: (row) => known(row.counts?.[field], format),
}));

const problems = (queue) => queue.partitions.filter((one) => one.problem || !one.counts)
  .map((one) => `Partition ${one.id}: ${one.problem ?? 'unavailable'}`);

const problemBadge = (queue) => (problems(queue).length > 0 ? badge('warn', queue.counts ? 'Held up' : 'Unavailable', problems(queue)[0]) : null);

function queueTable(...columns) {
  return table({
    caption: 'Queues', key: queueLink, empty: 'No queues. “whippet queue create” lets any number of workers share a topic’s messages.',
    columns: [
      {
        title: 'Queue', class: 'topic', by: (queue) => queue.name, signature: (queue) => [queueLink(queue), problems(queue)],
        render: (queue) => nameLink(queueLink(queue), queue.name, problemBadge(queue)),
      },
      ...columns, ...counts,
    ],
  });
}

// topicQueues is the tab of a topic.
export function topicQueues(path) {
  const list = queueTable();
  return resource({ what: 'queues', permission, interval, content: list.element, fetch: () => api.get(`${path}/queues`), show: list.update });
}

// queuesPage lists the queues of all topics.
export function queuesPage() {
  let shown = [];
  const list = queueTable({
    title: 'Topic', class: 'topic', by: (queue) => `${queue.stream}/${queue.topic}`, signature: (queue) => [queue.stream, queue.topic],
    render: (queue) => topicPath({ id: queue.stream_id, name: queue.stream }, { id: queue.topic_id, name: queue.topic }),
  });
  const filter = filterInput('Filter queues', () => show(shown));
  const source = resource({ what: 'queues', permission, interval, content: list.element, fetch: () => api.get('queues'), show });

  function show(queues) {
    shown = queues;
    list.update(filter.apply(queues, (queue) => [queue.name, queue.stream, queue.topic]));
  }

  return {
    title: 'Queues', update: source.update,
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Queues'), filter), source.element),
  };
}

// queuePage shows the partitions and settings of a queue.
export function queuePage({ stream, topic, query }) {
  const wanted = new URLSearchParams(query).get('name');
  const [crumbs, totals, settings] = [breadcrumbs(), summary(), facts()];
  const warning = h('div', { class: 'warning', role: 'status' });
  const partitions = table({
    caption: 'Partitions', key: (one) => one.id, empty: 'The topic has no partitions.',
    columns: [
      { title: 'Partition', by: (one) => one.id, text: (one) => String(one.id) },
      { title: 'Start offset', number: true, minor: true, help: 'The lowest unfinished offset', text: (one) => known(one.start_offset) },
      { title: 'End offset', number: true, minor: true, text: (one) => known(one.end_offset) },
      ...counts,
    ],
  });
  const source = resource({
    what: 'this queue', permission, interval, missing: 'Queue not found', show,
    content: [warning, totals.element, section('Partitions', partitions.element), section('Settings', settings.element)],
    async fetch() {
      const found = (await api.get(`streams/${stream}/topics/${topic}/queues`)).find((queue) => queue.name === wanted);
      if (!found) throw Object.assign(new Error('queue not found'), { status: 404 });
      return found;
    },
  });

  function show(queue) {
    crumbs.update([['#/queues', 'Queues'], [`${topicLink(stream, topic)}/queues`, `${queue.stream}/${queue.topic}`]]);
    redraw(warning, problems(queue), () => problems(queue).slice(0, listed).map((problem) => h('div', null, problem)));
    totals.update([
      ...counts.map((column) => [column.title, column.text(queue)]),
      ['Redelivered', known(queue.counts?.redelivered)], ['Dead-lettered', known(queue.counts?.dead_lettered)],
      ['Skipped', known(queue.counts?.skipped)],
    ]);
    partitions.update(queue.partitions);
    settings.update([['Owner', queue.owner], ...Object.entries(queue.configs).map(([key, value]) => [key, value || 'none'])]);
  }

  crumbs.update([['#/queues', 'Queues']]);
  return {
    title: 'Queue', update: source.update,
    element: h('div', { class: 'stack' },
      h('header', { class: 'title' }, crumbs.element, h('h1', { tabindex: -1 }, name(wanted, { title: null }))), source.element),
  };
}
