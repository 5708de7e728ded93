// The list of mirrors, and the status of one.

import * as api from '../lib/api.js';
import { kindsOf, marks, objectFindings } from '../widgets/diagnosis.js';
import { badge, h, muted, name, redraw } from '../lib/dom.js';
import { sentence } from '../lib/form.js';
import { bytes, duration, known, number, plural, sum } from '../lib/format.js';
import { aboutMirror, toneOf } from '../lib/health.js';
import { mirrorActions, unpromoted } from '../widgets/mirror_actions.js';
import { breadcrumbs, facts, filterInput, groupLink, nameLink, section, summary } from '../widgets/page.js';
import { resource } from '../widgets/resource.js';
import { table } from '../widgets/table.js';

const permission = 'Read servers';
const interval = 3000; // milliseconds; each request reaches every node
const listed = 10; // problems, blockers or topics in one place
const states = {
  stopped: ['bad', 'Stopped'], promoting: ['warn', 'Promoting'], promoted: ['plain', 'Promoted'],
};

const mirrorLink = (mirror) => `#/mirrors/${encodeURIComponent(mirror)}`;
const millis = (ms) => known(ms, (n) => (n === 0 ? '0 ms' : duration(n * 1000)));
const promoted = (topic) => topic.state === 'promoted';
const firstFew = (items) => (items.length > listed ? [...items.slice(0, listed), `and ${number(items.length - listed)} more`] : items);
const lines = (items) => firstFew(items).map((item) => h('div', null, name(item, { title: null })));
const selection = (include, exclude) => (include && exclude ? `${include} except ${exclude}` : include || 'none');

const lag = (topics) => (topics.length === 0 ? '–' : known(sum(topics.map((topic) => topic.lag_offsets))));

function lagTime(topics) {
  const times = topics.map((topic) => topic.lag_ms);
  if (times.length === 0) return '–';
  return times.includes(null) ? null : millis(Math.max(...times));
}

const about = (mirror) => aboutMirror(mirror.settings.name, unpromoted(mirror).map((topic) => topic.name));

// topicState and mirrorState return the tone and the words of a badge. found has the findings about the topic's mirror.
function topicState(topic, paused, found) {
  if (topic.state === 'mirroring' && paused) return ['warn', 'Paused'];
  if (topic.state === 'mirroring' && topic.synced === null) return ['warn', 'First copy'];
  const own = found.filter(({ affected }) => affected.some((item) => item.topic === topic.name));
  if (topic.state === 'mirroring') return [toneOf('mirror', own), 'Mirroring'];
  return states[topic.state] ?? ['plain', topic.state];
}

function mirrorState(mirror) {
  const stopped = mirror.topics.filter((topic) => topic.state === 'stopped').length;
  if (stopped > 0) return ['bad', `${number(stopped)} stopped`];
  if (mirror.paused) return ['warn', 'Paused'];
  if (problems(mirror).length > 0) return ['warn', plural(problems(mirror).length, 'problem')];
  if (mirror.topics.length === 0) return ['plain', 'No topics'];
  return mirror.topics.every(promoted) ? states.promoted : [toneOf('mirror', about(mirror)), 'Mirroring'];
}

// problems omits the reasons of stopped topics, which are among their blockers.
const problems = (mirror) => [...mirror.problems, ...mirror.topics.flatMap((topic) => {
  const stuck = topic.partitions?.find((partition) => partition.problem);
  return [
    topic.skipped_offsets > 0 && `${topic.name} skipped ${plural(topic.skipped_offsets, 'offset')} that the source had already deleted`,
    topic.stranded_offsets > 0 && `${topic.name} has ${plural(topic.stranded_offsets, 'stranded offset')} at the source, which will not be copied`,
    stuck && `${topic.name}, partition ${stuck.id}: ${stuck.problem}`,
  ].filter(Boolean);
})];

// readOnly and mirrorBadge take a topic of the live data.
export const readOnly = (topic) => Boolean(topic.mirror) && !promoted(topic.mirror);

export function mirrorBadge(topic) {
  if (!readOnly(topic)) return null;
  const stopped = topic.mirror.state === 'stopped';
  return h('a', { href: mirrorLink(topic.mirror.name), class: 'mirror' },
    badge(stopped ? 'bad' : 'plain', stopped ? 'Mirror stopped' : 'Mirror', `Read-only copy by the mirror ${topic.mirror.name}`));
}

// mirrorsPage lists the mirrors.
export function mirrorsPage() {
  const list = table({
    caption: 'Mirrors', key: (one) => one.settings.name,
    empty: 'No mirrors. “whippet mirror create” copies topics from Kafka or another Whippet cluster.',
    columns: [
      {
        title: 'Mirror', class: 'topic', signature: (one) => kindsOf(about(one)),
        render: (one) => nameLink(mirrorLink(one.settings.name), one.settings.name, marks(about(one))),
      },
      { title: 'State', signature: mirrorState, render: (one) => badge(...mirrorState(one)) },
      { title: 'Source', minor: true, signature: (one) => one.settings.bootstrap, render: (one) => lines(one.settings.bootstrap) },
      { title: 'Topics', number: true, minor: true, text: (one) => number(one.topics.length) },
      ...lagColumns(unpromoted),
    ],
  });
  const source = resource({ what: 'mirrors', permission, interval, content: list.element, fetch: () => api.get('mirrors'), show: list.update });
  return {
    title: 'Mirrors', update: source.update,
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Mirrors')), source.element),
  };
}

// lagColumns show the lag of the topics that topicsOf returns for a row.
function lagColumns(topicsOf) {
  return [
    {
      title: 'Lag', number: true, minor: true, help: 'Offsets that the source is known to have and that are not copied',
      by: (row) => sum(topicsOf(row).map((topic) => topic.lag_offsets)) ?? -1, text: (row) => lag(topicsOf(row)),
    },
    { title: 'Lag time', number: true, help: 'Time since the copy last had all records of the source', text: (row) => lagTime(topicsOf(row)) },
  ];
}

function topicTable(state) {
  return table({
    caption: 'Topics', key: (topic) => topic.name, empty: 'No topics match.',
    columns: [
      {
        title: 'Topic', class: 'topic', by: (topic) => topic.name, signature: () => 0,
        render: (topic) => nameLink(`#/topics/${encodeURIComponent(topic.name)}`, topic.name),
      },
      { title: 'State', by: (topic) => state(topic)[1], signature: state, render: (topic) => badge(...state(topic)) },
      ...lagColumns((topic) => (promoted(topic) ? [] : [topic])),
      {
        title: 'Promotion', help: 'What blocks the promotion', signature: (topic) => [topic.state, topic.blockers, topic.notes],
        render: (topic) => (topic.blockers.length > 0 ? lines(topic.blockers.map(sentence))
          : muted([promoted(topic) ? 'Done' : 'Ready', ...topic.notes ?? []].join('; '))),
      },
    ],
  });
}

function groupTable() {
  function state(group) {
    if (group.pending) return ['warn', 'Pending', 'Its offsets have not been copied yet'];
    if (group.source_members > 0) return ['warn', 'Active at the source', 'Its members block the promotion of its topics'];
    return group.local ? ['good', 'Moved', 'Its offsets are no longer copied'] : ['plain', 'Idle', 'Its offsets are copied'];
  }
  return table({
    caption: 'Consumer groups', key: (group) => group.name, empty: 'No groups match.',
    columns: [
      { title: 'Group', class: 'topic', by: (group) => group.name, signature: () => 0, render: (group) => nameLink(groupLink(group.name), group.name) },
      { title: 'State', by: (group) => state(group)[1], signature: state, render: (group) => badge(...state(group)) },
      { title: 'Members at the source', number: true, minor: true, text: (group) => number(group.source_members) },
      { title: 'Topics', minor: true, signature: (group) => group.topics, render: (group) => name(firstFew(group.topics).join(', ')) },
    ],
  });
}

const settingsOf = ({ settings, source_cluster: cluster }) => [
  ['Source', settings.bootstrap.join(', ')], ['Source cluster ID', cluster], ['Profile', settings.profile],
  ['Topics', selection(settings.topics, settings.exclude_topics)], ['Groups', selection(settings.groups, settings.exclude_groups)],
  ['Writes', settings.forward ? 'Forwarded' : 'Refused'], ['ACLs', settings.acls ? 'Copied' : 'Not copied'],
  ['Rate per node', settings.rate > 0 ? `${bytes(settings.rate)}/s` : 'Unlimited'], ...Object.entries(settings.configs),
];

// mirrorPage shows the topics and groups of a mirror.
export function mirrorPage({ name: wanted }) {
  let shown = null;
  let found = [];
  const actions = mirrorActions(wanted, () => source.reload());
  const crumbs = breadcrumbs();
  const state = h('span');
  const warning = h('div', { class: 'warning', role: 'status' });
  const cards = objectFindings('mirror');
  const topics = topicTable((topic) => topicState(topic, shown.paused, found));
  const [totals, settings, groups] = [summary(), facts(), groupTable()];
  const filter = filterInput('Filter topics and groups', () => shown && show(shown));
  const source = resource({
    what: 'this mirror', permission, interval, missing: 'Mirror not found', show,
    content: [
      cards.element, warning, totals.element,
      section('Topics', topics.element), section('Consumer groups', groups.element), section('Settings', settings.element),
    ],
    async fetch() {
      const pin = await api.pinOf({ kind: 'mirror', name: wanted }); // no newer than what is shown
      return api.get(`mirrors/${encodeURIComponent(wanted)}`).then((mirror) => ({ ...mirror, pin }), (error) => {
        if (error.status === 404) actions.update(null);
        throw error;
      });
    },
  });

  function show(mirror) {
    shown = mirror;
    found = about(mirror);
    cards.update(found);
    actions.update(mirror);
    const pending = unpromoted(mirror);
    redraw(state, mirrorState(mirror), () => badge(...mirrorState(mirror)));
    const remarks = [...problems(mirror), ...mirror.notes ?? []];
    redraw(warning, remarks, () => lines(remarks));
    totals.update([
      ['Topics', number(mirror.topics.length)], ['Ready to promote', number(pending.filter((topic) => topic.blockers.length === 0).length)],
      ['Promoted', number(mirror.topics.length - pending.length)], ['Lag', lag(pending)], ['Lag time', lagTime(pending)],
      ['Age of group offsets', pending.length === 0 ? '–' : millis(mirror.offset_sync_age_ms)],
    ]);
    topics.update(filter.apply(mirror.topics, (topic) => [topic.name]));
    groups.update(filter.apply(mirror.groups, (group) => [group.name, ...group.topics]));
    settings.update(settingsOf(mirror));
  }

  crumbs.update([['#/mirrors', 'Mirrors']]);
  return {
    title: 'Mirror', update: source.update,
    element: h('div', { class: 'stack' },
      h('header', { class: 'title' }, crumbs.element, h('h1', { tabindex: -1 }, name(wanted, { title: null }), state), filter, actions.element),
      source.element),
  };
}
