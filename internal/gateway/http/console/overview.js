import { newStream } from './actions.js';
import { chart } from './chart.js';
import { badge, h, keyed, name, redraw, text } from './dom.js';
import { bytes, duration, known, number, plural, rate } from './format.js';
import { live, nodeLabel, nodeName, topics } from './live.js';
import { moves } from './moves.js';
import { button, placeholder, topicLink, topicPath } from './page.js';
import { table } from './table.js';
import { timeOfDay, zone } from './zone.js';

function createCharts() {
  return [
    chart({
      title: 'Throughput', unit: 'messages/s', format: rate,
      lines: [{ title: 'In', kind: 'one', key: 'received' }, { title: 'Out', kind: 'two', key: 'delivered' }],
    }),
    chart({
      title: 'Send latency', unit: 'until acknowledged', format: duration, absent: (point) => point.measured && 'no sends',
      lines: [{ title: 'p50', kind: 'one', key: 'p50' }, { title: 'p99', kind: 'two', key: 'p99' }],
    }),
    chart({
      title: 'Consumer lag', unit: 'messages', format: (n) => (n < 1e6 ? number(n) : rate(n)),
      lines: [{ title: 'All groups', kind: 'one', key: 'lag' }],
    }),
  ];
}

// overview is the page of the cluster.
export function overview() {
  const health = h('p', { class: 'health' });
  const charts = createCharts();
  const nodes = nodeTable();
  const running = moves();
  const nodesState = placeholder();
  const events = h('ol', { class: 'events card', role: 'log' });
  const eventsPart = h('section', null, h('header', null, h('h2', null, 'Events', h('small', null, zone()))), events);
  const list = topicTable({ withStream: true, empty: 'No topics match the filter.' });
  const topicsState = placeholder();
  const filter = h('input', { type: 'search', 'aria-label': 'Filter topics', placeholder: 'Filter topics', oninput: update });
  const count = h('small');

  function update() {
    showHealth(health);
    for (const one of charts) one.update();
    nodes.update(live.nodes);
    running.update();
    nodes.element.hidden = live.nodes.length === 0;
    if (live.nodes.length > 0) nodesState.hide();
    else if (live.nodesError) nodesState.fail('nodes', live.nodesError, 'Read servers');
    else nodesState.loading('nodes');
    keyed(events, live.events, (event) => `${event.time} ${event.what}`, (event) => ({
      element: h('li', { class: event.bad && 'bad' }, h('time', null, timeOfDay(event.time)), h('span', null, event.what)), update() {},
    }));
    eventsPart.hidden = live.events.length === 0;
    updateTopics();
  }

  function updateTopics() {
    list.element.hidden = filter.hidden = !live.streams?.length;
    if (live.streams?.length) topicsState.hide();
    else if (live.streams && live.nodesError?.status === 403) topicsState.empty('No streams', 'There is no stream that you have permission to view.');
    else if (live.streams) topicsState.empty('No streams yet', 'A stream is a namespace for topics. Create one to get started.');
    else if (live.streamsError) topicsState.fail('topics', live.streamsError);
    else topicsState.loading('topics');
    const all = topics();
    const words = filter.value.toLowerCase();
    const bare = (live.streams ?? []).filter((stream) => stream.topics.length === 0).map((stream) => ({ stream, key: `${stream.id}`, name: '' }));
    list.update([...all, ...bare].filter((topic) => `${topic.stream.name}/${topic.name}`.toLowerCase().includes(words)));
    text(count, all.length > 0 ? number(all.length) : '');
  }

  return {
    title: 'Overview',
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Overview'), health),
      h('div', { class: 'charts' }, charts.map((one) => one.element)),
      h('div', { class: 'beside' }, h('section', null, h('header', null, h('h2', null, 'Nodes')), nodesState.element, nodes.element), eventsPart),
      running.element,
      h('section', null, h('header', null, h('h2', null, 'Topics', count), filter, button('New stream', newStream)), topicsState.element, list.element)),
    update,
  };
}

// showHealth summarizes the state of the cluster.
function showHealth(health) {
  const names = (nodes) => nodes.map((node) => node.name).join(', ');
  const down = live.nodes.filter((node) => !node.reachable);
  const full = live.nodes.filter((node) => node.figures?.disk_full);
  const offline = topics().reduce((count, topic) => count + topic.primaries.filter((node) => node < 0).length, 0);
  const problems = [];
  if (down.length > 0) problems.push(`${names(down)} ${down.length === 1 ? 'is' : 'are'} unreachable.`);
  if (offline > 0) problems.push(`${plural(offline, 'partition has', 'partitions have')} no primary and cannot accept sends.`);
  else if (down.length > 0) problems.push('Every partition has a primary.');
  if (live.underReplicated > 0) problems.push(`${plural(live.underReplicated, 'partition is', 'partitions are')} under-replicated.`);
  if (full.length > 0) problems.push(`Disk full on ${names(full)}: sends are rejected.`);
  health.classList.toggle('bad', problems.length > 0);
  text(health, problems.join(' ') || (live.nodes.length === 1 ? 'The node is up.' : `All ${number(live.nodes.length)} nodes are up.`));
  health.hidden = live.silent || (problems.length === 0 && live.nodes.length === 0);
}

// measuredRate formats a rate, which is undefined until the second poll.
export const measuredRate = (n, format = rate) => (n === undefined ? '…' : known(n, format));

function nodeTable() {
  const gauge = (key, format) => (node) => known(node.figures?.[key], format);
  const perSecond = (key, format) => (node) => measuredRate(node.rates && node.rates[key], format);
  const status = (node) => (!node.reachable ? ['bad', 'Unreachable'] : node.figures?.disk_full ? ['bad', 'Disk full'] : ['good', 'Up']);
  return table({
    caption: 'Nodes', key: (node) => node.name, empty: '',
    columns: [
      {
        title: 'Node', class: 'nowrap', signature: (node) => [nodeLabel(live.nodes.indexOf(node)), node.placement?.zone],
        render: (node) => [h('i', { class: 'node', 'aria-hidden': 'true' }, nodeLabel(live.nodes.indexOf(node))), ' ', name(node.name),
          node.placement?.zone && ' ', node.placement?.zone && badge('plain', name(node.placement.zone), 'Zone')],
      },
      {
        title: 'Status', class: 'badges', signature: (node) => [status(node), node.role, node.placement?.state, node.placement?.obstacle],
        render: (node) => [badge(...status(node)), node.role === 'leader' && badge('plain', 'Leader', 'Leader of the cluster metadata'),
          node.placement?.state === 'draining' && badge('warn', 'Draining', node.placement.obstacle || 'Its replicas are moving to other nodes')],
      },
      { title: 'Replicas', number: true, help: 'Partitions that the node stores', text: (node) => known(node.placement?.replicas) },
      { title: 'Primaries', number: true, text: gauge('primaries') },
      { title: 'In/s', number: true, minor: true, help: 'Messages received per second', text: perSecond('received') },
      { title: 'Out/s', number: true, minor: true, help: 'Messages delivered per second', text: perSecond('delivered') },
      { title: 'CPU', number: true, minor: true, text: perSecond('cpu', (cores) => `${Math.round(cores * 100)}%`) },
      { title: 'Memory', number: true, minor: true, text: (node) => (node.figures?.memory ? bytes(node.figures.memory) : null) },
      { title: 'Disk free', number: true, minor: true, text: (node) => (node.figures?.disk_size ? bytes(node.figures.disk_free) : null) },
      { title: 'Clients', number: true, minor: true, text: gauge('sessions') },
    ],
  });
}

export const topicLag = (topic) => (topic.figures?.groups.length === 0 ? '–' : known(topic.lag));

// topicTable lists topics, and streams that have none.
export function topicTable({ withStream, empty }) {
  const ofTopic = (format) => (topic) => (topic.primaries ? format(topic) : '');
  const stat = (key, format) => ({ number: true, by: (topic) => topic.stats?.[key] ?? -1, text: ofTopic((topic) => known(topic.stats?.[key], format)) });
  return table({
    caption: 'Topics', key: (topic) => topic.key, empty,
    columns: [
      {
        title: 'Topic', class: 'topic', by: (topic) => `${topic.stream.name}/${topic.name}`, signature: (topic) => [topic.stream.name, topic.name],
        render: (topic) => (withStream ? topicPath(topic.stream, topic.primaries && topic)
          : h('div', { class: 'path' }, h('a', { href: topicLink(topic.stream.id, topic.id) }, name(topic.name)))),
      },
      { title: 'Partitions', number: true, minor: true, by: (topic) => topic.primaries?.length ?? -1, text: ofTopic((topic) => number(topic.primaries.length)) },
      { title: 'In/s', number: true, help: 'Messages received per second', by: (topic) => topic.rate ?? -1, text: ofTopic((topic) => measuredRate(topic.rate)) },
      { title: 'Messages', ...stat('messages') },
      { title: 'Size', minor: true, ...stat('bytes', bytes) },
      { title: 'Lag', number: true, help: 'Total lag of all consumer groups, in messages', by: (topic) => topic.lag ?? -1, text: ofTopic(topicLag) },
      { title: 'Primaries', minor: true, help: 'The node that leads each partition', draw: (cell, topic) => drawPrimaries(cell, topic.primaries ?? []) },
    ],
  });
}

// drawPrimaries shows the node of each partition's primary, and marks those that have just moved.
function drawPrimaries(cell, primaries) {
  if (cell.marked < Date.now() - 10000) for (const old of cell.querySelectorAll('.moved')) old.classList.remove('moved');
  const chip = (node, what, moved) => h('i', {
    class: `node${node < 0 ? ' bad' : ''}${moved ? ' moved' : ''}`, title: `${what}: ${node < 0 ? 'no primary' : nodeName(node)}`,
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
