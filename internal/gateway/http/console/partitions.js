import * as api from './api.js';
import { badge, h, muted, name, unseen } from './dom.js';
import { dialog, field } from './form.js';
import { bytes, known, number, plural } from './format.js';
import { live, nodeName, poll } from './live.js';
import { button } from './page.js';
import { resource } from './resource.js';
import { table } from './table.js';

// replicaLag is the lag of the slowest follower, in log entries.
function replicaLag({ replicas }) {
  if (!replicas || replicas.some((replica) => replica.lag === null)) return null;
  return Math.max(0, ...replicas.map((replica) => replica.lag));
}

function replicaBadge({ node, reachable, lag }) {
  const state = lag === null ? 'lag unknown' : lag > 0 ? `${plural(lag, 'entry', 'entries')} behind` : 'in sync';
  if (!reachable) return badge('bad', [name(node), ' down'], `Unreachable, ${state}`);
  return badge(lag === null ? 'plain' : lag > 0 ? 'warn' : 'good', [name(node), lag > 0 && ` −${number(lag)}`], state);
}

// partitions is the tab with the offsets and replicas of each partition.
export function partitions(path, find) {
  const primary = (partition) => find()?.primaries[partition.id] ?? -1;
  const offset = (key) => (partition) => (partition.messages === 0 ? '–' : known(partition[key]));
  const list = table({
    caption: 'Partitions', key: (partition) => partition.id, empty: 'This topic has no partitions.',
    columns: [
      { title: 'Partition', by: (partition) => partition.id, text: (partition) => String(partition.id) },
      { title: 'First offset', number: true, help: 'Offset of the oldest retained message', text: offset('first_offset') },
      { title: 'Last offset', number: true, help: 'Offset of the newest message', text: offset('last_offset') },
      { title: 'Messages', number: true, minor: true, by: (partition) => partition.messages ?? -1, text: (partition) => known(partition.messages) },
      { title: 'Size', number: true, minor: true, by: (partition) => partition.bytes ?? -1, text: (partition) => known(partition.bytes, bytes) },
      { title: 'Segments', number: true, minor: true, text: (partition) => known(partition.segments) },
      {
        title: 'Primary', class: 'nowrap', help: 'The leader of the partition', signature: (partition) => nodeName(primary(partition)),
        render: (partition) => (primary(partition) < 0 ? badge('bad', 'No primary') : name(nodeName(primary(partition)))),
      },
      {
        title: 'Replicas', class: 'badges', signature: (partition) => partition.replicas,
        render: (partition) => partition.replicas?.map(replicaBadge) ?? muted('unknown'),
      },
      {
        title: 'Replica lag', number: true, help: 'Committed log entries that the slowest replica does not have yet',
        by: (partition) => replicaLag(partition) ?? -1, text: (partition) => known(replicaLag(partition)),
      },
      {
        title: unseen('Actions'), class: 'does', signature: () => live.nodes.length > 1,
        render: ({ id }) => live.nodes.length > 1 && button('Move', () => move(id), { 'aria-label': `Move the primary of partition ${id}` }),
      },
    ],
  });
  const note = h('small');
  const source = resource({
    what: 'partitions', permission: 'Read topic', interval: 3000, fetch: () => api.get(`${path}/partitions`),
    content: h('section', null, h('header', null, note, button('Add partitions', add)), list.element),
    show(all) {
      note.textContent = all.some((partition) => !partition.replicas) ? 'Viewing replicas requires the permission “Read servers”.'
        : 'Replica lag is counted in log entries. An entry holds one or more batches or offset commits.';
      list.update(all);
    },
  });
  const refresh = () => Promise.all([poll(), source.reload()]);

  function move(id) {
    const targets = live.nodes.filter((node, i) => node.reachable && i !== primary({ id }));
    dialog({
      title: `Move the primary of partition ${id}`, action: 'Move',
      words: 'The node becomes the preferred primary of this partition. Sends and polls continue during the move.',
      fields: [field({ name: 'node', title: 'Node', required: true, options: targets.map((node) => [node.name, node.name]) })],
      async act({ node }) {
        await api.change('PUT', `${path}/partitions/${id}/primary`, { node });
        await refresh();
        return `Moved the primary of partition ${id} to ${node}.`;
      },
    });
  }

  function add() {
    dialog({
      title: 'Add partitions', action: 'Add', words: 'This changes which partition a message key maps to.',
      fields: [field({ name: 'count', title: 'Number of partitions to add', type: 'number', min: 1, max: 1000, value: 1, required: true })],
      async act({ count }) {
        await api.change('POST', `${path}/partitions`, { partitions_count: Number(count) });
        await refresh();
        return `Added ${plural(Number(count), 'partition')}.`;
      },
    });
  }

  return source;
}
