import * as api from '../lib/api.js';
import { chart } from '../widgets/chart.js';
import { diagnosis, kindsOf, marks } from '../widgets/diagnosis.js';
import { badge, h, name, redraw } from '../lib/dom.js';
import { events } from '../widgets/events.js';
import { bytes, duration, known, measuredRate, rate } from '../lib/format.js';
import { aboutNode, toneOf } from '../lib/health.js';
import { live } from '../lib/live.js';
import { moves } from '../widgets/moves.js';
import { nodeLink, placeholder, section } from '../widgets/page.js';
import { table } from '../widgets/table.js';
import { busiestTopics } from './topics.js';
import { lagFormat } from '../widgets/trend.js';

function createCharts() {
  return [
    chart({
      title: 'Throughput', unit: 'records/s', format: rate,
      lines: [{ title: 'In', kind: 'one', key: 'received' }, { title: 'Out', kind: 'two', key: 'delivered' }],
    }),
    chart({
      title: 'Bandwidth', unit: 'per second', format: bytes,
      lines: [{ title: 'In', kind: 'one', key: 'received_bytes' }, { title: 'Out', kind: 'two', key: 'delivered_bytes' }],
    }),
    chart({
      title: 'Produce latency', unit: 'until acknowledged', format: duration, absent: (point) => point.measured && 'no writes',
      lines: [{ title: 'p50', kind: 'one', key: 'p50' }, { title: 'p99', kind: 'two', key: 'p99' }],
    }),
    chart({
      title: 'Consumer lag', unit: 'records', format: lagFormat,
      lines: [{ title: 'All groups', kind: 'one', key: 'lag' }],
    }),
  ];
}

// overview is the page of the cluster.
export function overview() {
  const health = diagnosis();
  const charts = createCharts();
  const nodes = nodeTable();
  const running = moves();
  const nodesState = placeholder();
  const recent = events();
  const list = busiestTopics();
  const identity = clusterIdentity();

  function update() {
    health.update();
    for (const one of charts) one.update();
    nodes.update(live.nodes);
    running.update();
    nodes.element.hidden = live.nodes.length === 0;
    if (live.nodes.length > 0) nodesState.hide();
    else if (live.nodesError) nodesState.fail('nodes', live.nodesError, 'Read servers');
    else nodesState.loading('nodes');
    recent.update();
    identity.update();
    list.update();
  }

  return {
    title: 'Overview',
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Overview'), health.verdict),
      health.element,
      h('div', { class: 'charts' }, charts.map((one) => one.element)),
      h('div', { class: 'beside' }, section('Nodes', [nodesState.element, nodes.element], identity.element), recent.element),
      running.element,
      list.element),
    update,
  };
}

// clusterIdentity shows what Kafka's clients need to connect. It is fetched again when the nodes change, or after a failure.
function clusterIdentity() {
  const element = h('small', { class: 'identity' });
  let fetchedFor = null;
  const show = ({ bootstrap_servers: servers }) => redraw(element, servers, () => (
    servers.length > 0 && ['Kafka bootstrap servers ', h('code', null, servers.slice(0, 3).join(','))]));
  return {
    element,
    update() {
      const nodes = JSON.stringify(live.nodes.map((node) => [node.name, node.start_counter]));
      if (nodes === fetchedFor) return;
      fetchedFor = nodes;
      api.get('cluster/info').then(show, () => { fetchedFor = null; });
    },
  };
}

function nodeTable() {
  const gauge = (key, format) => (node) => known(node.figures?.[key], format);
  const perSecond = (key, format) => (node) => measuredRate(node.rates && node.rates[key], format);
  const about = (node) => (node.reachable ? aboutNode(node) : []);
  function status(node) {
    if (!node.reachable) return ['bad', 'Unreachable'];
    return node.figures?.disk_full ? ['bad', 'Disk full'] : [toneOf('node', about(node)), 'Up'];
  }
  return table({
    caption: 'Nodes', key: (node) => node.name, empty: '',
    columns: [
      {
        title: 'Node', class: 'nowrap', signature: (node) => [node.placement?.zone],
        render: (node) => [h('a', { href: nodeLink(node.name) }, name(node.name)),
          node.placement?.zone && ' ', node.placement?.zone && badge('plain', name(node.placement.zone), 'Zone')],
      },
      {
        title: 'Status', class: 'badges',
        signature: (node) => [status(node), kindsOf(about(node)), node.role, node.placement?.state, node.placement?.obstacle],
        render: (node) => [badge(...status(node)), ...marks(about(node)),
          node.role === 'leader' && badge('plain', 'Controller', 'Leader of the cluster metadata'),
          node.placement?.state === 'draining' && badge('warn', 'Draining', node.placement.obstacle || 'Its replicas are moving to other nodes')],
      },
      { title: 'Replicas', number: true, help: 'Partitions that the node stores', text: (node) => known(node.placement?.replicas) },
      { title: 'Leaders', number: true, text: gauge('primaries') },
      { title: 'In/s', number: true, minor: true, help: 'Records received per second', text: perSecond('received') },
      { title: 'Out/s', number: true, minor: true, help: 'Records delivered per second', text: perSecond('delivered') },
      { title: 'CPU', number: true, minor: true, text: perSecond('cpu', (cores) => `${Math.round(cores * 100)}%`) },
      { title: 'Memory', number: true, minor: true, text: (node) => (node.figures?.memory ? bytes(node.figures.memory) : null) },
      { title: 'Disk free', number: true, minor: true, text: (node) => (node.figures?.disk_size ? bytes(node.figures.disk_free) : null) },
      { title: 'Clients', number: true, minor: true, help: 'Authenticated connections', text: gauge('sessions') },
    ],
  });
}
