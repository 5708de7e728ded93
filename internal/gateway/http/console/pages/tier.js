// Tiered storage: the tab of a topic, and the warnings on the overview.

import * as api from '../lib/api.js';
import { badge, h, text } from '../lib/dom.js';
import { bytes, duration, known, number } from '../lib/format.js';
import { aboutTopic, toneOf } from '../lib/health.js';
import { kafkaTopicPath } from '../lib/names.js';
import { addressOf, summary } from '../widgets/page.js';
import { resource } from '../widgets/resource.js';
import { readable, tieringKeyword } from '../lib/settings.js';
import { table } from '../widgets/table.js';

const sameAsTotal = '-2';
const limits = { 'local.retention.ms': 'Local retention time', 'local.retention.bytes': 'Local retention size per partition' };

function describeLimits(configs) {
  if (configs.length === 0) return '';
  const set = configs.filter((config) => Object.hasOwn(limits, config.name) && config.value !== sameAsTotal);
  return set.map((config) => `${limits[config.name]}: ${readable(config, config.value) || config.value}.`).join(' ')
    || 'No local retention is set, so uploaded segments also stay on local disks.';
}

function uploadState(partition, paused, tone) {
  if (partition.end_offset === undefined) return ['bad', 'No leader'];
  if (paused) return ['warn', 'Paused', 'remote.log.copy.disable is set'];
  if (partition.error) return ['bad', 'Failing', partition.error];
  if (partition.pending_bytes > 0) return ['plain', 'Pending', `No upload for ${duration(partition.pending_age ?? 0)}`];
  return [tone, 'Up to date'];
}

function partitionTable() {
  const column = (title, key, format, more) => (
    { title, number: true, by: (partition) => partition[key] ?? -1, text: (partition) => known(partition[key], format), ...more });
  return table({
    caption: 'Tiered partitions', key: (partition) => partition.id, empty: 'This topic has no partitions.',
    columns: [
      { title: 'Partition', by: (partition) => partition.id, text: (partition) => String(partition.id) },
      { title: 'Uploads', signature: (partition) => partition.state, render: (partition) => badge(...partition.state) },
      column('Log start', 'start_offset', number, { minor: true, help: 'Offset of the oldest retained record' }),
      column('Local start', 'local_start_offset', number, { minor: true, help: 'Earlier offsets are read from the object store' }),
      column('Uploaded end', 'uploaded_end_offset', number, { minor: true, help: 'First offset that is not in the object store' }),
      column('End offset', 'end_offset', number, { minor: true, help: 'Offset that the next record will get' }),
      column('Local', 'local_bytes', bytes, { help: 'Size on the disk of the leader' }),
      column('Remote', 'remote_bytes', bytes, { help: 'Size in the object store' }),
      column('Pending', 'pending_bytes', bytes, { minor: true, help: 'Sealed segments that await upload' }),
    ],
  });
}

// tiering is the tab that shows the local and remote data of each partition.
export function tiering(path, find) {
  const configsPath = () => `${kafkaTopicPath(find().kafka_name)}/configs`;
  const note = h('small');
  const configure = h('a', null, 'Tiering configs');
  const problem = h('p', { class: 'warning', role: 'status' });
  const totals = summary();
  const list = partitionTable();
  const details = h('div', { class: 'stack' }, problem, totals.element, list.element);
  const source = resource({
    what: 'tiered storage', permission: 'Read topic', interval: 3000,
    fetch: () => Promise.all([api.get(`${path}/tier`), find()?.kafka_name ? api.get(configsPath()) : []]),
    content: h('section', null, h('header', null, note, configure), details),
    show([topic, all]) {
      text(note, topic.enabled ? describeLimits(all) : 'This topic is not tiered. Its records stay on local disks until remote.storage.enable is set.');
      configure.href = `${addressOf(find())}/configuration?search=${tieringKeyword}`;
      details.hidden = !topic.enabled;
      text(problem, topic.error ? `Uploads are stalled in ${topic.error}` : '');
      const total = (key, format) => (topic.unavailable_partitions > 0 ? null : format(topic[key]));
      totals.update([
        ['Local size', total('local_bytes', bytes)], ['Remote size', total('remote_bytes', bytes)],
        ['Objects', total('objects', number)], ['Pending upload', total('pending_bytes', bytes)],
      ]);
      const tone = toneOf('topic', aboutTopic(find()).filter(({ kind }) => kind === 'tiering'));
      list.update((topic.partitions ?? []).map((partition) => ({ ...partition, state: uploadState(partition, topic.paused, tone) })));
    },
  });

  return source;
}
