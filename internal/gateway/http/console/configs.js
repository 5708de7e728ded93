// The tab with a topic's configs, by Kafka's names.

import * as api from './api.js';
import { badge, h, muted, name, unseen } from './dom.js';
import { dialog, field } from './form.js';
import { exactDuration, exactSize } from './format.js';
import { kafkaTopicPath } from './names.js';
import { button, filterInput } from './page.js';
import { resource } from './resource.js';
import { lossReview } from './retention.js';
import { table } from './table.js';

const isRetention = (config) => config.name === 'retention.ms' || config.name === 'retention.bytes';
const maxLong = '9223372036854775807';

// readable gives a duration or a size with its unit, or "" if that would add nothing to the number.
function readable(config, value) {
  if (value === maxLong || (value === '-1' && isRetention(config))) return 'unlimited';
  if (config.name.startsWith('local.retention.') && Number(value) < 0) return value === '-1' ? 'unlimited' : `same as ${config.name.replace('local.', '')}`;
  const n = Number(value);
  let shown = '';
  if (config.name.endsWith('.ms') && n > 0 && Number.isSafeInteger(n * 1000)) shown = exactDuration(n * 1000);
  else if (config.name.endsWith('.bytes') && n > 0 && Number.isSafeInteger(n)) shown = exactSize(n);
  return shown.startsWith(value) ? '' : shown;
}

function describeValue(config, value) {
  const unit = readable(config, value);
  return value === '' ? 'empty' : `${value}${unit && ` (${unit})`}`;
}

// arrange marks the retention limits that the cleanup policy turns off, and sorts: set on the topic, then effective, then the rest.
function arrange(all) {
  const deletes = all.find((config) => config.name === 'cleanup.policy').value.includes('delete');
  const rank = (config) => (config.source === 'topic' ? 0 : config.effective ? 1 : 2);
  return all.toSorted((a, b) => rank(a) - rank(b)).map((config) => (deletes || !isRetention(config) ? config
    : { ...config, effective: false, description: `No effect while cleanup.policy lacks delete. ${config.description}` }));
}

// configs is the tab that shows, edits and resets them.
export function configs(topicPath, find) {
  let all = [];
  const path = () => `${kafkaTopicPath(find().kafka_name)}/configs`;
  const list = table({
    caption: 'Configs', key: (config) => config.name, empty: 'No configs match the filter.',
    columns: [
      {
        title: 'Config', signature: (config) => [config.description, config.effective],
        render: (config) => [h('code', null, config.name), !config.effective && ' ', !config.effective && badge('warn', 'No effect'),
          h('small', { class: 'description' }, config.description)],
      },
      {
        title: 'Value', class: 'config-value', signature: (config) => config.value,
        render: (config) => [config.value === '' ? muted('empty') : h('code', null, config.value), h('small', { class: 'description' }, readable(config, config.value))],
      },
      { title: 'Source', minor: true, signature: (config) => config.source, render: (config) => (config.source === 'topic' ? badge('plain', 'Topic') : muted('Default')) },
      {
        title: unseen('Actions'), class: 'does', signature: (config) => config,
        render: (config) => [
          config.source === 'topic' && button('Reset', () => reset(config), { 'aria-label': `Reset ${config.name}` }),
          button('Edit', () => edit(config), { 'aria-label': `Edit ${config.name}` }),
        ],
      },
    ],
  });
  const filter = filterInput('Filter configs', show);
  const source = resource({
    what: 'the configuration', permission: 'Read topic', interval: 5000,
    async fetch() {
      if (!find()?.kafka_name) throw new Error('the topic has no Kafka name');
      return api.get(path());
    },
    content: h('section', null, h('header', null, h('small', null, 'Configs that are set on this topic come first.'), filter), list.element),
    show(fetched) {
      all = arrange(fetched);
      show();
    },
  });

  function show() {
    list.update(filter.apply(all, (config) => [config.name]));
  }

  function limitsWith(changed) {
    const values = { ...Object.fromEntries(all.map((config) => [config.name, config.value])), ...changed };
    return { policy: values['cleanup.policy'], time: values['retention.ms'], partitionSize: values['retention.bytes'] };
  }

  async function alter(change) {
    await api.change('PUT', path(), change, [find().kafka_pin]);
    await source.reload();
  }

  function edit(config) {
    const review = lossReview(topicPath);
    const units = config.name.endsWith('.ms') ? 'Milliseconds, or a duration such as 12h or 7d. '
      : config.name.endsWith('.bytes') ? 'Bytes, or a size such as 500 MB or 1 GiB. ' : '';
    dialog({
      title: `Edit ${config.name}`, action: 'Save', words: config.description,
      fields: [field({
        name: 'value', title: 'Value', value: config.value, help: `${units}Default: ${describeValue(config, config.default)}.`,
        options: config.type.toLowerCase() === 'boolean' ? [['false', 'false'], ['true', 'true']] : undefined,
      }), review.element],
      async act({ value }) {
        if (!await review.accepted(limitsWith(), limitsWith({ [config.name]: value.trim() }))) return false;
        await alter({ set: { [config.name]: value.trim() } });
        return `${config.name} saved.`;
      },
    });
  }

  function reset(config) {
    const review = lossReview(topicPath);
    dialog({
      title: `Reset ${config.name}?`, action: 'Reset', fields: [review.element],
      words: ['It changes from ', name(describeValue(config, config.value)), ' to its default, ', name(describeValue(config, config.default)), '.'],
      async act() {
        if (!await review.accepted(limitsWith(), limitsWith({ [config.name]: config.default }))) return false;
        await alter({ delete: [config.name] });
        return `${config.name} reset.`;
      },
    });
  }

  return source;
}
