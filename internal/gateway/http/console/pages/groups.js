import { ifAllowed } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { groupState, lagAge, lagAgeColumn } from './consumers.js';
import { kindsOf, marks, unmarkedNotice } from '../widgets/diagnosis.js';
import { h, muted, name, text } from '../lib/dom.js';
import { sentence } from '../lib/form.js';
import { known, measuredRate, number } from '../lib/format.js';
import { aboutConsumer, aboutKafkaGroup, toneOf } from '../lib/health.js';
import { kafkaGroupState } from './kafka_group.js';
import { findTopic, live, poll, topics } from '../lib/live.js';
import { groupQuery } from '../lib/names.js';
import { button, filterInput, groupLink, nameLink, namedTopicLink, topicPath } from '../widgets/page.js';
import { resource } from '../widgets/resource.js';
import { seekGroup } from '../widgets/seek.js';
import { table } from '../widgets/table.js';
import { timeLags } from './time_lags.js';

const listedTopics = 3; // per group

const parentLink = (group) => namedTopicLink({ name: group.stream_name }, { name: group.topic_name });
const kafkaRow = (group) => ({ ...group, protocol: 'Kafka', link: groupLink(group.name) });

const iggyRow = (group) => ({
  ...group, protocol: 'Iggy', link: `${parentLink(group)}/groups${groupQuery(group.name)}`,
  topics: [`${group.stream_name}/${group.topic_name}`], state: group.members_count > 0 ? 'Active' : 'Empty',
});

const about = (row) => (row.protocol === 'Kafka' ? aboutKafkaGroup(row) : aboutConsumer(findTopic(row.stream_id, row.topic_id), row));

// partialRows lists the Kafka groups that the user may see only on some of their topics, with a row per topic. That request reads logs, so
// it is made only if the live data has a group that is not listed.
async function partialRows(iggy, kafka) {
  if (!live.streams) await poll();
  const whole = new Set(kafka.map((group) => group.name));
  const listed = new Set([...whole, ...iggy.map((group) => group.name)]);
  if (topics().every((topic) => (topic.figures?.groups ?? []).every((group) => listed.has(group.name)))) return [];
  const perTopic = await api.get('consumer-groups?include=kafka_group');
  return perTopic.filter((group) => group.kind === 'kafka_group' && !whole.has(group.name)).map((group) => ({
    ...group, protocol: 'Kafka', link: `${parentLink(group)}/kafka-group${groupQuery(group.name)}`,
    topics: [findTopic(group.stream_id, group.topic_id)?.kafka_name ?? group.topic_name], state: group.members_count > 0 ? 'Active' : 'Empty',
  }));
}

function topicsOf(group) {
  if (group.protocol === 'Iggy') return topicPath({ id: group.stream_id, name: group.stream_name }, { id: group.topic_id, name: group.topic_name });
  if (group.topics.length === 0) return muted('none');
  const links = group.topics.slice(0, listedTopics).flatMap((topic, i) => [i > 0 && ', ', h('a', { href: `#/topics/${encodeURIComponent(topic)}` }, name(topic))]);
  return [...links, group.topics.length > listedTopics && muted(` and ${number(group.topics.length - listedTopics)} more`)];
}

// fetchGroups returns the Iggy groups even if the Kafka groups cannot be listed. gap then says what is missing.
async function fetchGroups() {
  const [iggy, kafka] = await Promise.all([api.get('consumer-groups'), api.get('kafka/groups').catch((error) => ({ groups: [], error }))]);
  let gap = '';
  if (kafka.error) gap = `Could not load the Kafka groups. ${sentence(kafka.error.message)}`;
  else if (!kafka.complete) gap = 'A group coordinator is unreachable, so some Kafka groups may be missing.';
  const partial = gap ? [] : await partialRows(iggy, kafka.groups);
  return { rows: [...kafka.groups.map(kafkaRow), ...partial, ...iggy.map(iggyRow)], gap };
}

// groups is the page of all consumer groups that the user may read. A Kafka group has one row, whatever the number of its topics.
export function groups() {
  let all = [];
  const ages = timeLags(show);
  const counted = (title, key, more) => ({ title, number: true, by: (group) => group[key] ?? -1, text: (group) => known(group[key]), ...more });
  const list = table({
    caption: 'Consumer groups', key: (group) => group.link, sort: { column: 0, down: false },
    columns: [
      {
        title: 'Group', class: 'topic', by: (group) => group.name, signature: (group) => [group.name, kindsOf(about(group))],
        render: (group) => nameLink(group.link, group.name, marks(about(group))),
      },
      { title: 'Topics', class: 'topic', minor: true, by: (group) => group.topics[0] ?? '', signature: (group) => [group.topics.slice(0, listedTopics), group.topics.length], render: topicsOf },
      {
        title: 'State', minor: true, by: (group) => group.state, signature: (group) => [group.state, toneOf('group', about(group))],
        render: (group) => (group.state === 'Active' ? groupState(group.members_count, about(group)) : kafkaGroupState(group.state, about(group))),
      },
      counted('Members', 'members_count'),
      counted('Lag', 'lag', { help: 'Records that the group has not consumed yet' }),
      { ...lagAgeColumn, minor: false, by: (group) => ages.of(group) ?? -1, text: (group) => measuredRate(ages.of(group), lagAge) },
      { title: 'Protocol', minor: true, by: (group) => group.protocol, text: (group) => group.protocol },
    ],
  });
  const count = h('small');
  const warning = h('p', { class: 'warning', role: 'status' });
  const unmarked = unmarkedNotice('group');
  const filter = filterInput('Filter groups', show, { hint: 'Filter by group or topic' });
  const source = resource({
    what: 'consumer groups', content: [warning, unmarked.element, list.element], fetch: fetchGroups,
    show({ rows, gap }) {
      all = rows;
      text(warning, gap);
      list.element.hidden = gap !== '' && all.length === 0;
      text(count, all.length > 0 ? `${number(all.length)}${gap && ' or more'}` : '');
      show();
    },
  });
  const add = () => seekGroup({ done: (created) => { location.hash = groupLink(created); } });

  function show() {
    list.setEmpty(all.length > 0 ? 'No consumer groups match the filter.'
      : 'No consumer groups in the topics that you can read. A group appears when its first consumer starts.');
    list.update(filter.apply(all, (group) => [group.name, ...group.topics]));
    unmarked.update();
    ages.fetchDue();
  }

  return {
    title: 'Consumer groups', update: source.update, close: ages.close,
    element: h('div', { class: 'stack' },
      h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Consumer groups', count), filter,
        ifAllowed('create_kafka_group', button('New Kafka group', add))), source.element),
  };
}
