import { ifAllowed, onTopic } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { badge, h, muted, name, unseen } from '../lib/dom.js';
import { dialog, field } from '../lib/form.js';
import { bytes, known, number, plural } from '../lib/format.js';
import { findNode, live, nodeName, poll } from '../lib/live.js';
import { kafkaTopicPath } from '../lib/names.js';
import { button } from '../widgets/page.js';
import { recordsBetween } from '../widgets/record_count.js';
import { resource } from '../widgets/resource.js';
import { lossReview } from '../widgets/retention.js';
import { table } from '../widgets/table.js';
import { storedColumn } from './topics.js';

// replicaLag is the lag of the slowest follower, in log entries.
function replicaLag({ replicas }) {
  if (!replicas || replicas.some((replica) => replica.lag === null)) return null;
  return Math.max(0, ...replicas.map((replica) => replica.lag));
}

const hasReplicaDown = ({ replicas }) => replicas?.some((replica) => !replica.reachable);

// Without a leader, a node has only the last statistics that it received. They may be below what consumers have read.
const unknownLog = { start_offset: null, end_offset: null, messages: null, bytes: null, segments: null };

// withPlacement marks the replicas that a move adds or removes, and leaves out nodes that hold none.
function withPlacement(partition, placed) {
  if (!partition.replicas || !placed) return partition;
  const replicas = placed.replicas.map((node) => ({
    reachable: findNode(node)?.reachable ?? true, lag: null, ...partition.replicas.find((replica) => replica.node === node),
    node, zone: findNode(node)?.placement?.zone, change: ['adding', 'removing'].find((side) => placed[side].includes(node)),
  }));
  return { ...partition, replicas };
}

function replicaBadge({ node, reachable, lag, zone, change }) {
  const sync = lag === null ? 'lag unknown' : lag > 0 ? `${plural(lag, 'entry', 'entries')} behind` : 'in sync';
  const state = zone ? `${sync}; zone ${zone}` : sync;
  if (change && reachable) return badge('plain', [name(node), ` ${change}`], state);
  if (!reachable) return badge('bad', [name(node), ' down'], `Unreachable, ${state}`);
  return badge(lag === null ? 'plain' : lag > 0 ? 'warn' : 'good', [name(node), lag > 0 && ` −${number(lag)}`], state);
}

// partitions is the tab with the offsets and replicas of each partition.
export function partitions(path, find) {
  const primary = (partition) => find()?.primaries[partition.id] ?? -1;
  const offset = (key) => (partition) => known(partition[key]);
  const list = table({
    caption: 'Partitions', key: (partition) => partition.id, empty: 'This topic has no partitions.',
    columns: [
      { title: 'Partition', by: (partition) => partition.id, text: (partition) => String(partition.id) },
      { title: 'Log start', number: true, help: 'Offset of the oldest retained record', text: offset('start_offset') },
      { title: 'End offset', number: true, help: 'Offset that the next record will get', text: offset('end_offset') },
      { ...storedColumn, number: true, by: (partition) => partition.messages ?? -1, text: (partition) => known(partition.messages) },
      { title: 'Size', number: true, minor: true, by: (partition) => partition.bytes ?? -1, text: (partition) => known(partition.bytes, bytes) },
      { title: 'Segments', number: true, minor: true, text: (partition) => known(partition.segments) },
      {
        title: 'Leader', class: 'nowrap', signature: (partition) => nodeName(primary(partition)),
        render: (partition) => (primary(partition) < 0 ? badge('bad', 'No leader') : name(nodeName(primary(partition)))),
      },
      {
        title: 'Replicas', class: 'badges', signature: (partition) => partition.replicas,
        render: (partition) => partition.replicas?.map(replicaBadge) ?? muted('unknown'),
      },
      {
        title: 'Replica lag', number: true, help: 'Committed log entries that the slowest replica does not have yet',
        by: (partition) => (hasReplicaDown(partition) ? Number.MAX_VALUE : replicaLag(partition) ?? -1),
        text: (partition) => (hasReplicaDown(partition) ? 'replica down' : known(replicaLag(partition))),
      },
      {
        title: unseen('Actions'), class: 'does', signature: ({ id, replicas }) => [replicas?.length > 1, destinations(id).length > 0],
        render: ({ id, replicas }) => [
          replicas?.length > 1 && ifAllowed('manage_servers', button('Move leader', () => move(id), { 'aria-label': `Move the leader of partition ${id}` })),
          destinations(id).length > 0 && ifAllowed('manage_servers', button('Move replica', () => moveReplica(id), { 'aria-label': `Move a replica of partition ${id}` })),
        ],
      },
    ],
  });
  const note = h('small');
  let all = [];
  const holds = (id, node) => all[id]?.replicas?.some((replica) => replica.node === node.name);
  const destinations = (id) => live.nodes.filter((node) => node.reachable && node.placement?.state === 'active' && !holds(id, node));
  const source = resource({
    what: 'partitions', permission: 'Read topic', interval: 3000,
    fetch: () => Promise.all([api.get(`${path}/partitions`), api.get(`${path}/placement`)]),
    content: h('section', null, h('header', null, note,
      ifAllowed('delete_records', button('Delete records', deleteRecords, { class: 'risky' }), onTopic(find())),
      ifAllowed('add_partitions', button('Add partitions', add), onTopic(find()))), list.element),
    show([states, placement]) {
      all = states.map((partition) => ({
        ...withPlacement(partition, placement.partitions[partition.id]), ...(find().primaries[partition.id] === -1 && unknownLog),
      }));
      note.textContent = `Replication factor ${placement.replication_factor}. ${all.some((partition) => !partition.replicas)
        ? 'Viewing replicas requires the permission “Read servers”.'
        : 'Replica lag is counted in log entries. An entry holds one or more batches or offset commits.'}`;
      list.update(all);
    },
  });
  const refresh = () => Promise.all([poll(), source.reload()]);

  function move(id) {
    const targets = live.nodes.filter((node, i) => node.reachable && i !== primary({ id }) && holds(id, node));
    dialog({
      title: `Move the leader of partition ${id}`, action: 'Move',
      words: 'The node becomes the preferred leader of this partition. Producers and consumers continue during the move.',
      fields: [field({ name: 'node', title: 'Node', required: true, options: targets.map((node) => [node.name, node.name]) })],
      async act({ node }) {
        await api.change('PUT', `${path}/partitions/${id}/primary`, { node }, [find().pin]);
        await refresh();
        return `Moved the leader of partition ${id} to ${node}.`;
      },
    });
  }

  function moveReplica(id) {
    const choices = (nodes) => nodes.map((node) => [node.name, node.placement?.zone ? `${node.name} (${node.placement.zone})` : node.name]);
    dialog({
      title: `Move a replica of partition ${id}`, action: 'Move',
      words: 'The data is copied before the old replica is deleted. Producers and consumers continue during the move.',
      fields: [
        field({ name: 'from', title: 'From', required: true, options: choices(live.nodes.filter((node) => holds(id, node))) }),
        field({ name: 'to', title: 'To', required: true, options: choices(destinations(id)) }),
      ],
      async act({ from, to }) {
        await api.change('PUT', `${path}/partitions/${id}/move`, { from, to }, [find().pin]);
        await refresh();
        return `Started to move partition ${id} from ${from} to ${to}.`;
      },
    });
  }

  function describeDeletion({ partition, before }) {
    const log = all[partition];
    if (log.end_offset === null) return 'This deletes an unknown number of records.';
    return before > log.start_offset ? `This deletes up to ${plural(recordsBetween(log, 0, before), 'record')}.` : '';
  }

  function deleteRecords() {
    const review = lossReview(describeDeletion, { pending: 'Not deleted yet.' });
    const bounds = ({ id, start_offset: start, end_offset: end }) => (end === null ? `${id}` : `${id} (log start ${number(start)}, end offset ${number(end)})`);
    dialog({
      title: 'Delete records', danger: true, action: 'Delete records',
      words: 'This deletes the oldest records of a partition, even if consumers have not read them, and cannot be undone.',
      fields: [
        field({ name: 'partition', title: 'Partition', required: true, options: all.map((partition) => [partition.id, bounds(partition)]) }),
        field({
          name: 'before', title: 'Before offset', type: 'number', min: 0, max: Number.MAX_SAFE_INTEGER, required: true,
          help: 'The record at this offset is kept. The end offset deletes all records.',
        }),
        review.element,
      ],
      async act({ partition, before }) {
        if (!await review.accepted({ partition, before: Number(before) })) return false;
        const log = await api.change('DELETE', `${kafkaTopicPath(find().kafka_name)}/partitions/${partition}/records?before=${Number(before)}`, undefined, [find().kafka_pin]);
        await refresh();
        return `Partition ${partition} now starts at offset ${number(log.start_offset)}.`;
      },
    });
  }

  function add() {
    dialog({
      title: 'Add partitions', action: 'Add', words: 'This changes which partition a record key maps to.',
      fields: [field({ name: 'count', title: 'Number of partitions to add', type: 'number', min: 1, max: 1000, value: 1, required: true })],
      async act({ count }) {
        await api.change('POST', `${path}/partitions`, { partitions_count: Number(count) }, [find().pin]);
        await refresh();
        return `Added ${plural(Number(count), 'partition')}.`;
      },
    });
  }

  return source;
}
