import * as api from './api.js';
import { groupState, isKafka, pageOf } from './consumers.js';
import { h, name, text } from './dom.js';
import { known, number } from './format.js';
import { topicLink, topicPath } from './page.js';
import { resource } from './resource.js';
import { table } from './table.js';

// groups is the page of all consumer groups that the user may read.
export function groups() {
  let all = [];
  const topicName = (group) => `${group.stream_name}/${group.topic_name}`;
  const counted = (title, key, more) => ({ title, number: true, by: (group) => group[key] ?? -1, text: (group) => known(group[key]), ...more });
  const list = table({
    caption: 'Consumer groups', key: (group) => `${group.stream_id}/${group.topic_id}/${pageOf(group)}`, sort: { column: 0, down: false },
    columns: [
      {
        title: 'Group', class: 'topic', by: (group) => group.name, signature: (group) => group.name,
        render: (group) => h('div', { class: 'path' }, h('a', { href: `${topicLink(group.stream_id, group.topic_id)}/${pageOf({ kind: 'consumer_group', ...group })}` }, name(group.name))),
      },
      {
        title: 'Topic', class: 'topic', by: topicName, signature: (group) => [group.stream_name, group.topic_name],
        render: (group) => topicPath({ id: group.stream_id, name: group.stream_name }, { id: group.topic_id, name: group.topic_name }),
      },
      { title: 'State', minor: true, signature: (group) => group.members_count > 0, render: (group) => groupState(group.members_count) },
      counted('Members', 'members_count'),
      counted('Partitions', 'partitions_count', { minor: true }),
      counted('Lag', 'lag', { help: 'Messages that the group has not consumed yet' }),
      { title: 'Protocol', minor: true, text: (group) => (isKafka(group) ? 'Kafka' : 'Iggy') },
    ],
  });
  const count = h('small');
  const filter = h('input', { type: 'search', 'aria-label': 'Filter groups', placeholder: 'Filter by group or topic', oninput: show });
  const source = resource({
    what: 'consumer groups', content: list.element, fetch: () => api.get('consumer-groups?include=kafka_group'),
    show(fetched) {
      all = fetched;
      show();
    },
  });

  function show() {
    const words = filter.value.toLowerCase();
    list.setEmpty(all.length > 0 ? 'No consumer groups match the filter.'
      : 'No consumer groups in the topics that you can read. Create one on the Consumers tab of a topic.');
    list.update(all.filter((group) => [group.name, topicName(group)].some((one) => one.toLowerCase().includes(words))));
    text(count, all.length > 0 ? number(all.length) : '');
  }

  return {
    title: 'Consumer groups', update: source.update,
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Consumer groups', count), filter), source.element),
  };
}
