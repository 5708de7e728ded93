// Dialogs that create and rename streams and topics.

import * as api from '../lib/api.js';
import { dialog, field, sentence } from '../lib/form.js';
import { live, poll } from '../lib/live.js';
import { kafkaTopicLink, namedTopicLink, streamLink } from './page.js';
import { requireUnit } from './retention.js';
import { withFactorWarning } from './warnings.js';

export function newStream() {
  dialog({
    title: 'New stream', action: 'Create stream', fields: [field({ name: 'name', title: 'Name', required: true })],
    async act(values) {
      const stream = await api.change('POST', 'streams', { name: values.name });
      await poll();
      location.hash = streamLink(stream);
      return 'Stream created.';
    },
  });
}

const retentionField = (initial) => field({
  name: 'message_expiry', title: 'Retention time', help: 'Older records are deleted. For example 12h, 7d or never.', ...initial,
});

const factorField = () => withFactorWarning(field({
  name: 'replication_factor', title: 'Replication factor', type: 'number', min: 1, placeholder: 'Default',
  help: 'Number of nodes that hold each partition. The default is three, or all nodes if there are fewer.',
}));

function cleanupField(...first) {
  return field({
    name: 'cleanup.policy', title: 'Cleanup policy', help: 'Compaction keeps only the newest record of each key.',
    options: [...first, ['delete', 'Retention'], ['compact', 'Compaction'], ['compact,delete', 'Compaction and retention']],
  });
}

function compressionField() {
  return field({
    name: 'compression.type', title: 'Server compression', help: 'The server compresses new batches that arrive uncompressed.',
    options: [['none', 'None'], ['zstd', 'zstd'], ['lz4', 'lz4']],
  });
}

export function newTopic(stream) {
  dialog({
    title: 'New topic', action: 'Create topic',
    fields: [
      field({ name: 'name', title: 'Name', required: true }),
      field({
        name: 'partitions', title: 'Partitions', type: 'number', min: 1, max: 1000, value: live.nodes.length > 1 ? 2 * live.nodes.length : 1, required: true,
        help: 'Limits how many members of a consumer group can consume in parallel. You can add partitions later.',
      }),
      factorField(),
      retentionField({ value: 'never', required: true }), cleanupField(), compressionField(),
    ],
    async act(values) {
      const topic = await api.change('POST', `streams/${stream.id}/topics`, {
        name: values.name, partitions_count: Number(values.partitions),
        options: {
          message_expiry: requireUnit('message_expiry', values.message_expiry), replication_factor: values.replication_factor || undefined,
          'cleanup.policy': values['cleanup.policy'] === 'delete' ? undefined : values['cleanup.policy'],
          'compression.type': values['compression.type'] === 'none' ? undefined : values['compression.type'],
        },
      }, [stream.pin]);
      await poll();
      location.hash = namedTopicLink(stream, topic);
      return 'Topic created.';
    },
  });
}

// parseConfigs reads lines of name=value.
function parseConfigs(lines) {
  return Object.fromEntries(lines.split('\n').map((line) => line.trim()).filter((line) => line !== '' && !line.startsWith('#')).map((line) => {
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`Expected name=value in “Other configs”, got “${line}”`);
    return [line.slice(0, at).trim(), line.slice(at + 1).trim()];
  }));
}

// newKafkaTopic creates a topic as Kafka's CreateTopics does. A config that is not sent gets the node's default, which can be any value.
export function newKafkaTopic() {
  dialog({
    title: 'New topic', action: 'Create topic',
    fields: [
      field({ name: 'name', title: 'Name', required: true, help: 'Letters, digits, dots, hyphens and underscores.' }),
      field({
        name: 'partitions', title: 'Partitions', type: 'number', min: 1, placeholder: 'Default',
        help: 'Limits how many members of a consumer group can consume in parallel. You can add partitions later.',
      }),
      factorField(), retentionField({ placeholder: 'Default' }), cleanupField(['', 'Default']),
      field({ name: 'configs', title: 'Other configs', type: 'textarea', rows: 2, placeholder: 'retention.bytes=10GiB', help: 'One name=value per line.' }),
    ],
    async act(values) {
      const count = (input) => (input === '' ? undefined : Number(input));
      const retention = requireUnit('message_expiry', values.message_expiry);
      const topic = await api.change('POST', 'kafka/topics', {
        name: values.name.trim(), partitions_count: count(values.partitions), replication_factor: count(values.replication_factor),
        configs: {
          'retention.ms': /^never$/i.test(retention) ? '-1' : retention || undefined,
          'cleanup.policy': values['cleanup.policy'] || undefined,
          ...parseConfigs(values.configs),
        },
      });
      await poll();
      location.hash = kafkaTopicLink(topic.name);
      return 'Topic created.';
    },
  });
}

// rename takes the live data of a stream or topic.
export function rename(noun, path, target) {
  dialog({
    title: `Rename ${noun}`, action: 'Rename', danger: true,
    words: `Clients that use the old name will no longer find the ${noun}. ACLs stay with the old name, so add any denies for the new one first.`,
    fields: [field({ name: 'name', title: 'Name', value: target.name, required: true })],
    async act(values) {
      if (values.name === target.name.replace(/[\r\n]/g, '')) return 'The name is unchanged.'; // an input drops line breaks
      await api.change('PUT', path, { name: values.name }, [target.pin]);
      await poll();
      return sentence(`${noun} renamed`);
    },
  });
}
