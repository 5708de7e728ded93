// Tiered storage: the tab of a topic, and the warnings on the overview.

import * as api from './api.js';
import { badge, h, name, redraw, text } from './dom.js';
import { dialog, field } from './form.js';
import { bytes, duration, exactDuration, exactSize, known, number, plural } from './format.js';
import { live } from './live.js';
import { kafkaTopicPath } from './names.js';
import { button, summary, topicLink } from './page.js';
import { resource } from './resource.js';
import { requireUnit } from './retention.js';
import { table } from './table.js';

// stalledAge is the threshold of the alert WhippetTieredUploadsStalled, in microseconds.
const stalledAge = 15 * 60e6;
const sameAsTotal = '-2';
const limits = [
  { key: 'local.retention.ms', title: 'Local retention time', example: '12h or 1d', scale: 1000, format: exactDuration },
  { key: 'local.retention.bytes', title: 'Local retention size per partition', example: '10 GiB', scale: 1, format: exactSize },
];

// limitText formats a local limit in a form that the server accepts. It is empty for the default.
function limitText({ key, scale, format }, configs) {
  const value = configs[key] ?? sameAsTotal;
  if (value === sameAsTotal) return '';
  if (value === '-1') return 'unlimited';
  const n = Number(value) * scale;
  return n > 0 && Number.isSafeInteger(n) ? format(n) : value;
}

function uploadState(partition, paused) {
  if (partition.end_offset === undefined) return ['bad', 'No primary'];
  if (paused) return ['warn', 'Paused', 'remote.log.copy.disable is set'];
  if (partition.error) return ['bad', 'Failing', partition.error];
  if (partition.pending_age > stalledAge) return ['bad', 'Stalled', `No upload for ${duration(partition.pending_age)}`];
  return partition.pending_bytes > 0 ? ['plain', 'Uploading'] : ['good', 'Up to date'];
}

function partitionTable() {
  const column = (title, key, format, more) => (
    { title, number: true, by: (partition) => partition[key] ?? -1, text: (partition) => known(partition[key], format), ...more });
  return table({
    caption: 'Tiered partitions', key: (partition) => partition.id, empty: 'This topic has no partitions.',
    columns: [
      { title: 'Partition', by: (partition) => partition.id, text: (partition) => String(partition.id) },
      { title: 'Uploads', signature: (partition) => partition.state, render: (partition) => badge(...partition.state) },
      column('Log start', 'start_offset', number, { minor: true, help: 'Offset of the oldest retained message' }),
      column('Local start', 'local_start_offset', number, { minor: true, help: 'Earlier offsets are read from the object store' }),
      column('Uploaded end', 'uploaded_end_offset', number, { minor: true, help: 'First offset that is not in the object store' }),
      column('End offset', 'end_offset', number, { minor: true, help: 'Offset that the next message will get' }),
      column('Local', 'local_bytes', bytes, { help: 'Size on the disk of the primary' }),
      column('Remote', 'remote_bytes', bytes, { help: 'Size in the object store' }),
      column('Pending', 'pending_bytes', bytes, { minor: true, help: 'Sealed segments that await upload' }),
    ],
  });
}

// tiering is the tab that enables tiered storage, and shows the local and remote data of each partition.
export function tiering(path, find) {
  const configsPath = () => `${kafkaTopicPath(find().kafka_name)}/configs`;
  const note = h('small');
  const change = button('', edit);
  const problem = h('p', { class: 'warning', role: 'status' });
  const totals = summary();
  const list = partitionTable();
  const details = h('div', { class: 'stack' }, problem, totals.element, list.element);
  let configs = {};
  const source = resource({
    what: 'tiered storage', permission: 'Read topic', interval: 3000,
    fetch: () => Promise.all([api.get(`${path}/tier`), find()?.kafka_name ? api.get(configsPath()) : []]),
    content: h('section', null, h('header', null, note, change), details),
    show([topic, all]) {
      configs = Object.fromEntries(all.map((config) => [config.name, config.value]));
      text(note, topic.enabled ? describeLimits() : 'This topic is not tiered. All its messages are on local disks.');
      text(change, topic.enabled ? 'Edit local retention' : 'Enable tiered storage');
      change.hidden = all.length === 0;
      details.hidden = !topic.enabled;
      text(problem, topic.error ? `Uploads are stalled in ${topic.error}` : '');
      const total = (key, format) => (topic.unavailable_partitions > 0 ? null : format(topic[key]));
      totals.update([
        ['Local size', total('local_bytes', bytes)], ['Remote size', total('remote_bytes', bytes)],
        ['Objects', total('objects', number)], ['Pending upload', total('pending_bytes', bytes)],
      ]);
      list.update((topic.partitions ?? []).map((partition) => ({ ...partition, state: uploadState(partition, topic.paused) })));
    },
  });

  function describeLimits() {
    if (Object.keys(configs).length === 0) return '';
    const set = limits.filter((limit) => limitText(limit, configs)).map((limit) => `${limit.title}: ${limitText(limit, configs)}.`);
    return set.join(' ') || 'No local retention is set, so uploaded segments also stay on local disks.';
  }

  function edit() {
    dialog({
      title: change.textContent, action: 'Save',
      words: 'Sealed segments are uploaded to the object store, and deleted from local disks once they exceed a local limit.',
      fields: limits.map((limit) => field({
        name: limit.key, title: limit.title, value: limitText(limit, configs), help: `For example ${limit.example}. If empty, the topic’s retention applies.`,
      })),
      async act(values) {
        const entered = limits.map(({ key }) => [key, values[key] === configs[key] ? values[key] : requireUnit(key, values[key])]);
        await api.change('PUT', configsPath(), {
          set: { 'remote.storage.enable': 'true', ...Object.fromEntries(entered.filter(([, value]) => value)) },
          delete: entered.filter(([, value]) => !value).map(([key]) => key),
        }, [find().kafka_pin]);
        await source.reload();
        return 'Tiered storage settings saved.';
      },
    });
  }

  return source;
}

// tierWarnings shows the conditions of the alerts on tiered storage, as far as the user may see them.
export function tierWarnings() {
  const element = h('p', { class: 'warning', role: 'status' });
  let due = 0;

  async function update() {
    if (Date.now() < due) return;
    due = Infinity;
    const topics = await api.get('tier/topics').catch(() => []);
    const denied = live.nodesError?.status === 403; // each denial would be audited
    const store = topics.length > 0 && !denied ? await api.get('tier').catch(() => ({})) : {};
    due = Date.now() + 15000;
    const stalled = topics.filter((topic) => topic.error || topic.pending_age > stalledAge);
    const [first] = stalled;
    const link = first && `${topicLink(first.stream_id, first.topic_id)}/tiering`;
    redraw(element, [store, link, stalled.length], () => [
      ...(store.missing_objects > 0 ? [`The object store lacks ${plural(store.missing_objects, 'object')}. Run `, h('code', null, 'whippet tier verify --deep'), '. '] : []),
      ...(store.foreign_claims > 0
        ? ['A copy of this cluster has claimed the object store, so no object is deleted. Stop the copy, then run ', h('code', null, 'whippet tier claim'), '. '] : []),
      ...(first ? ['Uploads are stalled in ', h('a', { href: link }, name(first.kafka_name || first.topic)),
        stalled.length > 1 ? ` and ${plural(stalled.length - 1, 'other topic')}. ` : '. '] : []),
      ...(store.error ? [`Garbage collection of the object store is failing: ${store.error}`] : []),
    ]);
  }

  return { element, update };
}
