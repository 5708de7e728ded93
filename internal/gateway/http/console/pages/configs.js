// The Configuration tab, which is the only place that changes a topic's settings.

import { rename } from '../widgets/actions.js';
import { ifAllowed, onTopic } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { clear, clearTitle, remove } from '../widgets/deletion.js';
import { badge, h, muted, name, unseen } from '../lib/dom.js';
import { dialog, field } from '../lib/form.js';
import { inKafkaStream, kafkaTopicPath } from '../lib/names.js';
import { button, filterInput, streamLink } from '../widgets/page.js';
import { resource } from '../widgets/resource.js';
import { lossReview, previewLoss, requireUnit } from '../widgets/retention.js';
import { canDelete, choicesOf, isLimit, keywordsOf, listSettings, readable } from '../lib/settings.js';
import { table } from '../widgets/table.js';
import { withFactorWarning } from '../widgets/warnings.js';

// withUnit is readable, unless that adds nothing to the number.
const withUnit = (setting, value) => (readable(setting, value).startsWith(value) ? '' : readable(setting, value));

function describeValue(setting, value) {
  const unit = withUnit(setting, value);
  return value === '' ? 'empty' : `${value}${unit && ` (${unit})`}`;
}

function helpOf(setting) {
  const [bare, example] = /\.ms$|expiry$/.test(setting.name) ? ['Milliseconds', '12h or 7d']
    : /\.bytes$|size$/.test(setting.name) ? ['Bytes', '500 MB or 1 GiB'] : [];
  const units = isLimit(setting) ? `For example ${example}, or unlimited. ` : bare ? `${bare}, or for example ${example}. ` : '';
  return setting.option ? units : `${units}Default: ${describeValue(setting, setting.default)}.`;
}

function settingTable(actions) {
  return table({
    caption: 'Configs', key: (setting) => setting.name, empty: 'No configs match the filter.',
    columns: [
      {
        title: 'Config', signature: (setting) => [setting.description, setting.effective],
        render: (setting) => [h('code', null, setting.name), !setting.effective && ' ', !setting.effective && badge('warn', 'No effect'),
          h('small', { class: 'description' }, setting.description)],
      },
      {
        title: 'Value', class: 'config-value', signature: (setting) => setting.value,
        render: (setting) => [
          setting.value === '' ? muted('empty') : h('code', null, setting.value), h('small', { class: 'description' }, withUnit(setting, setting.value)),
        ],
      },
      { title: 'Source', minor: true, signature: ({ source }) => source, render: ({ source }) => (source === 'topic' ? badge('plain', 'Topic') : muted('Default')) },
      { title: unseen('Actions'), class: 'does', signature: (setting) => setting, render: (setting) => !setting.readOnly && actions(setting) },
    ],
  });
}

// configs shows, edits and resets the settings, and renames, empties or deletes the topic.
export function configs(topicPath, find) {
  let all = [];
  let catalog = null;
  const path = () => `${kafkaTopicPath(find().kafka_name)}/configs`;
  const preview = (change) => previewLoss(find().kafka_name, change);
  const parent = () => (inKafkaStream(find()) ? '#/topics' : streamLink(find().stream));
  const offer = (action, ...control) => ifAllowed(action, button(...control), onTopic(find()));
  const list = settingTable((setting) => [
    setting.source === 'topic' && !setting.option && offer('configure_topic', 'Reset', () => reset(setting), { 'aria-label': `Reset ${setting.name}` }),
    offer('configure_topic', 'Edit', () => edit(setting), { 'aria-label': `Edit ${setting.name}` }),
  ]);
  const filter = filterInput('Filter configs', show);
  const source = resource({
    what: 'the configuration', permission: 'Read topic', interval: 5000, content: list.element,
    // The live data has figures if the user may describe the topic.
    fetch: () => Promise.all([find().kafka_name ? api.get(path()) : [], find().figures ? api.get(topicPath) : null, catalog ?? api.get('options/topic')]),
    show(fetched) {
      [, , catalog] = fetched;
      all = listSettings(...fetched);
      show();
    },
  });

  function show() {
    list.update(filter.apply(all, keywordsOf));
  }

  // save restores the default if value is undefined. It returns false while the user has not accepted what the change deletes.
  async function save(setting, value, review) {
    const change = value === undefined ? { delete: [setting.name] } : { [setting.option ? 'options' : 'set']: { [setting.name]: value } };
    if (canDelete(setting) && !await review.accepted(change)) return false;
    if (setting.option) await api.change('PUT', topicPath, { name: find().name, ...change }, [find().pin]);
    else await api.change('PUT', path(), change, [find().kafka_pin]);
    await source.reload();
    return `${setting.name} ${value === undefined ? 'reset' : 'saved'}.`;
  }

  function edit(setting) {
    const review = lossReview(preview);
    const shown = (isLimit(setting) && setting.value !== '-2' && readable(setting, setting.value)) || setting.value;
    const input = field({ name: 'value', title: 'Value', value: shown, help: helpOf(setting), options: choicesOf(setting) });
    dialog({
      title: `Edit ${setting.name}`, action: 'Save', words: setting.description,
      fields: [setting.name === 'replication_factor' ? withFactorWarning(input) : input, review.element],
      act: ({ value }) => save(setting, isLimit(setting) && value !== shown ? requireUnit(setting.name, value) : value.trim(), review),
    });
  }

  function reset(setting) {
    const review = lossReview(preview);
    dialog({
      title: `Reset ${setting.name}?`, action: 'Reset', fields: [review.element], act: () => save(setting, undefined, review),
      words: ['It changes from ', name(describeValue(setting, setting.value)), ' to its default, ', name(describeValue(setting, setting.default)), '.'],
    });
  }

  return {
    update: source.update,
    element: h('section', null,
      h('header', null, h('div', { class: 'actions' }, ifAllowed('describe_configs', filter, onTopic(find()))),
        offer('configure_topic', 'Rename', () => rename('topic', topicPath, find()), { class: 'risky' }),
        offer('delete_records', clearTitle(find()), () => clear(topicPath, find), { class: 'risky' }),
        offer('delete_topic', 'Delete topic', () => remove(topicPath, find, parent()), { class: 'risky' })),
      source.element),
  };
}
