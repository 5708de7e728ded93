// The settings of a topic as one list: Kafka's configs, and the topic options that no config stands for.

import { exactDuration, exactSize } from './format.js';

const maxLong = '9223372036854775807';
const configOfOption = { message_expiry: 'retention.ms', segment_size: 'segment.bytes' };
const editableOptions = ['replication_factor', 'max_topic_size', 'message_expiry'];
const retentionLimits = ['retention.ms', 'retention.bytes', 'max_topic_size', 'message_expiry'];
const common = ['cleanup.policy', ...retentionLimits, 'replication_factor', 'compression.type', 'write.caching'];
const choices = { 'cleanup.policy': ['delete', 'compact', 'compact,delete'], 'compression.type': ['producer', 'lz4', 'zstd'] };
const descriptions = {
  max_topic_size: 'Size limit of all partitions together. Beyond it, whole segments are deleted, which can empty a partition.',
  durability: 'When a write is acknowledged: replicated (received by a majority) or persisted (flushed to disk by a majority). '
    + 'To change it, edit write.caching.',
};

// isLimit reports whether a setting limits what is retained, so that a number needs a unit.
export const isLimit = ({ name }) => retentionLimits.includes(name.replace(/^local\./, ''));

// canDelete reports whether a change of a setting can delete records.
export const canDelete = ({ name }) => [
  ...retentionLimits, 'cleanup.policy', 'delete.retention.ms', 'min.compaction.lag.ms', 'remote.storage.enable',
].includes(name);

// tieringKeyword makes the filter select the settings of tiered storage.
export const tieringKeyword = 'tiering';
export const keywordsOf = ({ name }) => (/^(remote|local)\./.test(name) ? [name, tieringKeyword] : [name]);

// readable gives a duration or a size with its unit, or "" if the value is neither.
export function readable(setting, value) {
  if (value === maxLong || (value === '-1' && isLimit(setting))) return 'unlimited';
  if (value === '-2' && isLimit(setting)) return `same as ${setting.name.replace('local.', '')}`;
  const n = Number(value);
  if (setting.name.endsWith('.ms') && n > 0 && Number.isSafeInteger(n * 1000)) return exactDuration(n * 1000);
  return /\.bytes$|^size_|_size$/.test(setting.name) && n > 0 && Number.isSafeInteger(n) ? exactSize(n) : '';
}

// choicesOf returns the values to offer, or nothing if any text can be entered.
export function choicesOf(setting) {
  const offered = setting.type?.toLowerCase() === 'boolean' ? ['false', 'true'] : choices[setting.name];
  return offered && [...new Set([...offered, setting.value])].map((value) => [value, value]);
}

function optionsOf(topic, catalog) {
  const formatted = { message_expiry: exactDuration(topic.message_expiry), max_topic_size: exactSize(topic.max_topic_size) };
  if (topic.options['write.caching']?.value === 'false') { // the "replicated" that a client has sent is only a minimum
    formatted.durability = 'persisted';
    formatted.consumer_offset_durability = 'persisted';
  }
  return Object.entries(topic.options).map(([name, { value, explicit }]) => ({
    name, value: formatted[name] ?? String(value), source: explicit ? 'topic' : 'default', effective: true, option: true,
    readOnly: !editableOptions.includes(name), description: descriptions[name] ?? catalog.find((spec) => spec.key === name)?.description ?? '',
  })).filter((option) => option.source === 'topic' || !option.description.endsWith('has no effect'));
}

// listSettings marks the limits that the cleanup policy turns off, and puts the common settings first. topic is null if the user may
// read only the configs.
export function listSettings(configs, topic, catalog) {
  const hasConfig = ({ name }) => configs.some((config) => config.name === (configOfOption[name] ?? name));
  const all = [...configs, ...(topic ? optionsOf(topic, catalog) : []).filter((option) => !hasConfig(option))];
  const deletes = all.find(({ name }) => name === 'cleanup.policy')?.value.includes('delete') ?? true;
  const rank = (one) => (common.includes(one.name) ? common.indexOf(one.name) - common.length
    : [one.source === 'topic', one.effective && !one.readOnly, one.effective, true].indexOf(true));
  return all.sort((a, b) => rank(a) - rank(b)).map((one) => (deletes || !retentionLimits.includes(one.name) ? one
    : { ...one, effective: false, description: `No effect while cleanup.policy lacks delete. ${one.description}` }));
}
