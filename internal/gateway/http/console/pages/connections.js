import * as api from '../lib/api.js';
import { h, muted, name, redraw, text } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { live } from '../lib/live.js';
import { filterInput, groupLink, nameLink, nodeLink } from '../widgets/page.js';
import { recall, remember } from '../lib/query.js';
import { resource } from '../widgets/resource.js';
import { table } from '../widgets/table.js';

const protocols = { tcp: 'Iggy (TCP)', quic: 'Iggy (QUIC)', websocket: 'Iggy (WebSocket)', http: 'HTTP', kafka: 'Kafka' };

const protocol = (connection) => protocols[connection.transport.toLowerCase()] ?? connection.transport;
const software = (connection) => `${connection.software_name} ${connection.software_version}`.trim();

// groupsOf links to Kafka groups. The name of an Iggy group does not identify it.
function groupsOf(connection) {
  if (connection.groups.length === 0) return muted('–');
  return connection.groups.map((group) => (protocol(connection) === 'Kafka' ? nameLink(groupLink(group), group) : h('div', { class: 'path' }, name(group))));
}

function connectionTable() {
  const named = (title, of, absent, more) => ({
    title, class: 'topic', by: (connection) => of(connection) ?? '', signature: of,
    render: (connection) => (of(connection) ? h('div', { class: 'path' }, name(of(connection))) : muted(absent)), ...more,
  });
  return table({
    caption: 'Connections', key: (connection) => `${connection.node}/${connection.id}`, sort: { column: 0, down: false },
    columns: [
      named('Client ID', (connection) => connection.client_id, '–'),
      named('User', (connection) => connection.user, 'not logged in'),
      named('Software', software, 'unknown'),
      { title: 'Groups', class: 'topic', minor: true, signature: (connection) => connection.groups, render: groupsOf },
      { title: 'Protocol', class: 'nowrap', minor: true, by: protocol, text: protocol },
      { title: 'Address', minor: true, by: (connection) => connection.address, text: (connection) => connection.address },
      {
        title: 'Node', minor: true, by: (connection) => connection.node, signature: (connection) => connection.node,
        render: (connection) => nameLink(nodeLink(connection.node), connection.node),
      },
    ],
  });
}

// connectionsPage lists the client connections of all nodes, or of the one that the query names.
export function connectionsPage() {
  let selected = recall('node');
  let fetched = null;
  const list = connectionTable();
  const count = h('small');
  const warning = h('p', { class: 'warning', role: 'status' });
  const filter = filterInput('Filter connections', show);
  const nodes = h('select', { 'aria-label': 'Node', onchange() { selected = nodes.value; remember({ node: selected }); show(); } });
  const source = resource({
    what: 'connections', permission: 'Read servers', interval: 3000, content: [warning, list.element], fetch: () => api.get('connections'),
    show(response) {
      fetched = response;
      show();
    },
  });

  function show() {
    if (!fetched) return;
    const onSelected = (node) => selected === '' || node === selected;
    const all = fetched.connections.filter((connection) => onSelected(connection.node));
    const missing = fetched.unreachable_nodes.filter(onSelected);
    text(warning, missing.length > 0 ? `No response from ${missing.join(', ')}: the connections there are unknown.` : '');
    text(count, all.length > 0 ? `${number(all.length)}${missing.length > 0 ? ' or more' : ''}` : '');
    list.element.hidden = missing.length > 0 && all.length === 0;
    list.setEmpty(all.length > 0 ? 'No connections match the filter.' : 'No clients are connected.');
    list.update(filter.apply(all, (one) => [one.client_id, one.user ?? '', software(one), one.address, protocol(one), ...one.groups]));
  }

  return {
    title: 'Connections',
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, 'Connections', count), nodes, filter), source.element),
    update() {
      const names = [...new Set(['', ...live.nodes.map((node) => node.name), selected])];
      redraw(nodes, names, () => names.map((node) => h('option', { value: node, selected: node === selected }, node || 'All nodes')));
      source.update();
    },
  };
}
