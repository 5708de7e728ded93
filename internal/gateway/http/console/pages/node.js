import * as api from '../lib/api.js';
import { objectFindings } from '../widgets/diagnosis.js';
import { badge, h, muted, name, redraw, text } from '../lib/dom.js';
import { bytes, known, number, sum } from '../lib/format.js';
import { aboutNode, toneOf } from '../lib/health.js';
import { findNode } from '../lib/live.js';
import { breadcrumbs, facts, filterInput, nameLink, placeholder, section, summary, topicLink } from '../widgets/page.js';
import { resource } from '../widgets/resource.js';
import { table } from '../widgets/table.js';

const sources = { file: 'File', variable: 'Environment', flag: 'Flag' };

// nodePage is the page of a node: its identity and addresses, its disk use per topic, and its effective configuration.
export function nodePage({ node: nodeName }) {
  let node = null;
  let details = null;
  const crumbs = breadcrumbs();
  const status = h('span');
  const cards = objectFindings('node');
  const totals = summary();
  const addresses = facts();
  const silent = placeholder();
  const usage = usageTable();
  const settings = settingTable();
  const used = h('small');
  const topicFilter = filterInput('Filter topics', showDetails);
  const keyFilter = filterInput('Filter keys', showDetails, { key: 'config' });
  const reported = h('div', { class: 'halves' },
    section(['Disk use', used], usage.element, topicFilter), section('Configuration', settings.element, keyFilter));
  const source = resource({
    what: 'this node', permission: 'Read servers', missing: 'Node not found', interval: 5000, show,
    content: [cards.element, totals.element, addresses.element, silent.element, reported],
    fetch: () => api.get(`cluster/nodes/${encodeURIComponent(nodeName)}`),
  });

  function show(loaded) {
    node = loaded;
    details = node.details;
    addresses.update([
      ['Kafka address', node.kafka_address || (node.reachable ? 'none' : null)],
      ...node.kafka_listeners.map((listener) => [`Kafka listener ${listener.name}`, listener.address]),
      ['Iggy address', node.address || (node.reachable ? 'none' : null)], ['Data directory', details?.data_dir ?? null],
    ]);
    reported.hidden = !details;
    if (details) silent.hide();
    else silent.empty('The node is not responding', 'Its version, disk use and configuration are unknown.');
    showTotals();
    showDetails();
  }

  function showTotals() {
    if (!node) return;
    const activity = findNode(nodeName);
    const followerFetch = details?.config.some((setting) => setting.key === 'kafka.follower_fetch' && setting.value === 'true');
    const rack = followerFetch && node.rack ? `${node.rack} (follower fetch)` : node.rack;
    const found = aboutNode(node);
    const tone = toneOf('node', found);
    cards.update(found);
    redraw(status, [node.reachable, node.controller, tone], () => [
      node.reachable ? badge(tone, 'Up') : badge('bad', 'Unreachable'),
      node.controller && badge('plain', 'Controller', 'Leader of the cluster metadata'),
    ]);
    totals.update([
      ['Broker ID', String(node.broker_id)], ['Rack', rack || '–'], ['Version', details?.version || null],
      ['Replicas', known(activity?.placement?.replicas)], ['Leaders', known(activity?.figures?.primaries)],
      ['Disk free', details?.disk_size ? `${bytes(details.disk_free)} of ${bytes(details.disk_size)}` : null],
    ]);
  }

  function showDetails() {
    if (!details) return;
    const changedFirst = (a, b) => (a.source === 'default') - (b.source === 'default');
    text(used, details.topics.length > 0 ? bytes(sum(details.topics.map((topic) => topic.bytes))) : '');
    usage.setEmpty(details.topics.length > 0 ? 'No topics match the filter.' : 'This node stores no topic that you can read.');
    usage.update(topicFilter.apply(details.topics, (topic) => [topic.name]));
    settings.update(keyFilter.apply(details.config, (setting) => [setting.key]).toSorted(changedFirst));
  }

  crumbs.update([['#/', 'Overview']]);
  return {
    title: 'Node',
    element: h('div', { class: 'stack' },
      h('header', { class: 'title' }, crumbs.element, h('h1', { tabindex: -1 }, name(nodeName, { title: null }), status),
        h('a', { href: `#/connections?node=${encodeURIComponent(nodeName)}` }, 'Connections of this node')), source.element),
    update() {
      showTotals();
      source.update();
    },
  };
}

function usageTable() {
  return table({
    caption: 'Disk use per topic', key: (topic) => `${topic.stream_id}/${topic.topic_id}`, sort: { column: 2, down: true }, atOnce: 25,
    columns: [
      {
        title: 'Topic', class: 'topic', by: (topic) => topic.name, signature: (topic) => topic.name,
        render: (topic) => nameLink(`${topicLink(topic.stream_id, topic.topic_id)}/partitions`, topic.name || `${topic.stream_id}/${topic.topic_id}`),
      },
      { title: 'Replicas', number: true, help: 'Partitions of the topic that this node stores', by: (topic) => topic.replicas, text: (topic) => number(topic.replicas) },
      { title: 'Size', number: true, by: (topic) => topic.bytes, text: (topic) => bytes(topic.bytes) },
    ],
  });
}

function settingTable() {
  return table({
    caption: 'Configuration', key: (setting) => setting.key, empty: 'No keys match the filter.', atOnce: 25,
    columns: [
      { title: 'Key', class: 'config-key', signature: (setting) => setting.key, render: (setting) => h('code', null, setting.key) },
      { title: 'Value', signature: (setting) => setting.value, render: (setting) => (setting.value === '' ? muted('empty') : h('code', null, setting.value)) },
      {
        title: 'Source', minor: true, signature: (setting) => setting.source,
        render: ({ source }) => (source === 'default' ? muted('Default') : badge('plain', sources[source] ?? source)),
      },
    ],
  });
}
