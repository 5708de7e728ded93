// The warning that a produced record would lack the schema of its topic.

import * as api from '../lib/api.js';
import { schemaID } from './message.js';
import { searchPartition } from '../lib/search.js';

const sampledPartitions = 3;

/**
 * usesSchema looks for the subject that Kafka's serializers use by default, and for other naming strategies at the newest records.
 * @param {object} topic
 * @param {'key' | 'value'} part
 * @param {object[]} records
 * @returns {Promise<boolean>}
 */
async function usesSchema(topic, part, records) {
  if (records.some((record) => record[part] && schemaID(record[part]) !== undefined && !record[part].error)) return true;
  if (!topic.kafka_name) return false;
  const subject = encodeURIComponent(`${topic.kafka_name}-${part}`);
  return api.get(`schema-registry/subjects/${subject}`).then(() => true, () => false);
}

/**
 * partsWithSchema returns those of 'key' and 'value' that a topic's producers encode with a schema, as far as the user may see that.
 * @param {string} path
 * @param {object} topic its live data
 * @returns {Promise<string[]>}
 */
export async function partsWithSchema(path, topic) {
  const newest = (_, partition) => searchPartition(path, partition, { count: 1, preview: 0 }).catch(() => ({ messages: [] }));
  const pages = await Promise.all(topic.primaries.slice(0, sampledPartitions).map(newest));
  const records = pages.flatMap((page) => page.messages.map((message) => message.record));
  const parts = ['key', 'value'];
  const uses = await Promise.all(parts.map((part) => usesSchema(topic, part, records)));
  return parts.filter((_, i) => uses[i]);
}

/**
 * @param {string[]} parts those that have a schema, and are entered as text
 * @returns {string}
 */
export function schemaWarning(parts) {
  if (parts.length === 0) return '';
  return `This topic’s ${parts.map((part) => `${part}s`).join(' and ')} have a schema. The console does not encode text with it, so `
    + `consumers may fail on this record. Use “whippet topic produce ${parts.map((part) => `--${part}-schema SUBJECT`).join(' ')}”, `
    + 'or enter the encoded bytes as Hex or Base64.';
}
