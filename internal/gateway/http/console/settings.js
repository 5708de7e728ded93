import { cleanupField, compressionField, factorField, retentionField } from './actions.js';
import * as api from './api.js';
import { clear, clearTitle, remove } from './deletion.js';
import { badge, h, muted, redraw } from './dom.js';
import { field, form, tell } from './form.js';
import { exactDuration, exactSize } from './format.js';
import { poll } from './live.js';
import { inKafkaStream, kafkaTopicPath } from './names.js';
import { addressOf, button, section, streamLink } from './page.js';
import { resource } from './resource.js';
import { lossReview, requireUnit } from './retention.js';
import { table } from './table.js';

const formats = { segment_size: exactSize, size_of_messages_required_to_save: exactSize };

function formatOption({ key, value }) {
  return Object.hasOwn(formats, key) && /^\d+$/.test(value) ? formats[key](Number(value)) : value;
}

// partitionLimit formats retention.bytes. A number beyond 2^53 stays as it is, since it would be rounded.
const partitionLimit = (value) => (value === '-1' ? 'unlimited' : value !== '0' && Number.isSafeInteger(Number(value)) ? exactSize(Number(value)) : value);

const limitsOf = (options) => (
  { policy: options['cleanup.policy'], time: options.message_expiry, partitionSize: options['retention.bytes'], topicSize: options.max_topic_size });

// settings is the tab that shows and edits a topic's options, and purges or deletes it.
export function settings(path, find) {
  const editor = h('div', { class: 'card' });
  const options = table({
    caption: 'Options', key: (option) => option.key, empty: 'No options.',
    columns: [
      {
        title: 'Option', signature: (option) => option.description,
        render: (option) => [h('code', null, option.key), h('small', { class: 'description' }, option.description)],
      },
      { title: 'Value', class: 'nowrap', text: formatOption },
      { title: 'Source', minor: true, signature: (option) => option.explicit, render: (option) => (option.explicit ? badge('plain', 'Set') : muted('Default')) },
    ],
  });
  const hazard = (title, words, act) => h('div', { class: 'hazard' }, h('p', null, words), button(title, act, { class: 'risky' }));
  const configsPath = () => `${kafkaTopicPath(find().kafka_name)}/configs`;
  const parent = () => (inKafkaStream(find()) ? '#/topics' : streamLink(find().stream));
  const configsLink = h('a', null, 'Kafka’s configs');
  const source = resource({
    what: 'settings', permission: 'Read topic', interval: 5000,
    fetch: () => Promise.all([api.get(path), api.get('options/topic'), find()?.kafka_name ? api.get(configsPath()) : []]),
    content: h('div', { class: 'settings' },
      h('div', { class: 'stack' }, section('General', editor),
        section('Danger zone', h('div', { class: 'card stack' },
          hazard(clearTitle(find()), 'Delete all messages and keep the topic.', () => clear(path, find)),
          hazard('Delete topic', 'Delete the topic with its messages and consumer groups.', () => remove(path, find, parent()))))),
      section('All options', options.element, configsLink)),
    show([topic, catalog, configs]) {
      configsLink.href = `${addressOf(find())}/configuration`;
      const limit = configs.find((config) => config.name === 'retention.bytes');
      const descriptions = new Map(catalog.map((spec) => [spec.key, spec.description]));
      const current = {
        name: topic.name, message_expiry: exactDuration(topic.message_expiry), max_topic_size: exactSize(topic.max_topic_size),
        replication_factor: String(topic.options.replication_factor.value),
        'cleanup.policy': (topic.options['cleanup.policy']?.value ?? 'delete').split(/ *, */).sort().join(','),
        'compression.type': topic.options['compression.type']?.value ?? 'none',
        'retention.bytes': limit && partitionLimit(limit.value),
      };
      options.update([
        ...Object.entries(topic.options).map(([key, { value, explicit }]) => (
          { key, explicit, value: current[key] ?? value, description: descriptions.get(key) ?? '' })),
        ...(limit ? [{ key: limit.name, explicit: limit.source === 'topic', value: current[limit.name], description: limit.description }] : []),
      ]);
      redraw(editor, current, () => editForm(current));
    },
  });

  // editForm sends only the options that were edited, so that the others keep their defaults.
  function editForm(current) {
    const review = lossReview(path);
    return form({
      action: 'Save',
      fields: [
        field({ name: 'name', title: 'Name', value: current.name, required: true, help: 'After a rename, clients must use the new name.' }),
        retentionField(current.message_expiry), cleanupField(current['cleanup.policy']),
        current['retention.bytes'] && field({
          name: 'retention.bytes', title: 'Retention size per partition', value: current['retention.bytes'], required: true,
          help: 'Kafka’s retention.bytes. For example 1 GiB or unlimited.',
        }),
        field({
          name: 'max_topic_size', title: 'Retention size of the topic', value: current.max_topic_size, required: true,
          help: 'Limit for all partitions together, at least one segment. For example 10 GB or unlimited.',
        }),
        factorField(current.replication_factor), compressionField(current['compression.type']), review.element,
      ],
      async act({ name, ...limits }) {
        const edited = Object.entries(limits).map(([key, value]) => [key, value.trim()]).filter(([key, value]) => value !== current[key]);
        for (const [key, value] of edited) requireUnit(key, value);
        if (!await review.accepted(limitsOf(current), limitsOf({ ...current, ...Object.fromEntries(edited) }))) return;
        const renamed = name !== current.name.replace(/[\r\n]/g, ''); // an input drops line breaks
        await api.change('PUT', path, { name: renamed ? name : find().name, options: Object.fromEntries(edited) }, [find().pin]);
        await poll(); // a rename changes the Kafka name
        await source.reload();
        tell('Settings saved.');
      },
    });
  }

  return source;
}
