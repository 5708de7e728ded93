import { ifAllowed } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { findingCards, kindsOf, marks } from '../widgets/diagnosis.js';
import { h, muted, name, unseen } from '../lib/dom.js';
import { dialog, field } from '../lib/form.js';
import { bytes, exactSize, number } from '../lib/format.js';
import { findings } from '../lib/health.js';
import { button } from '../widgets/page.js';
import { searchedList } from '../widgets/paged.js';
import { table } from '../widgets/table.js';

const types = { user: 'user', 'client-id': 'client ID', ip: 'IP address' };
const clients = ['user', 'client-id', 'user client-id'];
const byteRate = { entities: clients, help: 'Bytes per second, such as 10 MB or 512 KiB.', show: (n) => `${bytes(n)}/s`, edit: exactSize };
const perSecond = (n) => `${number(n)}/s`;

// Each quota has the combinations of entity types that it applies to.
const quotas = {
  producer_byte_rate: { title: 'Produce rate', ...byteRate },
  consumer_byte_rate: { title: 'Fetch rate', ...byteRate },
  request_percentage: { title: 'Request percentage', entities: clients, help: '1 is 100 requests per second.', show: (n) => `${number(n)} %` },
  controller_mutation_rate: { title: 'Partition changes', entities: clients, help: 'Partitions created or deleted per second.', show: perSecond },
  connection_creation_rate: { title: 'Connection rate', entities: ['ip'], help: 'New connections per second.', show: perSecond },
  connections_max: { title: 'Open connections', entities: ['user', 'ip'], show: number },
};

function describePart(part) {
  if (part.default) return muted(`default ${types[part.type]}`);
  return [muted(`${types[part.type]} `), part.name === '' ? '(empty)' : name(part.name)];
}

const describe = (entity) => entity.flatMap((part, i) => [i > 0 && ', ', describePart(part)]).flat();
const entityText = (entity) => entity.map((part) => (part.default ? `default ${types[part.type]}` : part.name)).join(', ');
const kindOf = (entity) => entity.map((part) => part.type).join(' ');
const limitsOf = (values) => Object.entries(quotas).filter(([key]) => key in values);
const about = ({ entity }) => findings((item) => item.user && entity.some((part) => part.type === 'user' && part.name === item.user));

function valueFields(kind, values) {
  return Object.entries(quotas).filter(([, quota]) => quota.entities.includes(kind)).map(([key, { title, help, edit = String }]) => field({
    name: key, title, help, value: key in values ? edit(values[key]) : '', placeholder: 'Not set',
  }));
}

// save sets the quotas that are filled in, and removes those that have been cleared.
async function save(entity, filled, before) {
  const set = Object.fromEntries(limitsOf(filled).map(([key]) => [key, filled[key].trim()]).filter(([, value]) => value !== ''));
  const cleared = Object.keys(before).filter((key) => !(key in set));
  if (Object.keys(set).length + cleared.length === 0) throw new Error('enter at least one limit');
  await api.change('PUT', 'quotas', { entity, set, delete: cleared });
}

function add(reload) {
  const details = h('div', { class: 'stack tight' });
  const nameField = (type) => field({
    name: type, title: types[type].replace(/^./, (first) => first.toUpperCase()), placeholder: 'Default',
    help: `Leave empty for each ${types[type]} without a quota of its own.`,
  });
  const select = (kind) => details.replaceChildren(...kind.split(' ').map(nameField), ...valueFields(kind, {}));
  select('user');
  dialog({
    title: 'New quota', action: 'Set quota', words: 'Limits apply on each node. The root user is exempt.',
    fields: [
      field({
        name: 'kind', title: 'Applies to', onchange: (event) => select(event.target.value),
        options: [['user', 'A user'], ['client-id', 'A client ID'], ['user client-id', 'A client ID of a user'], ['ip', 'An IP address']],
      }),
      details,
    ],
    async act(filled) {
      await save(filled.kind.split(' ').map((type) => (filled[type].trim() ? { type, name: filled[type].trim() } : { type, default: true })), filled, {});
      await reload();
      return 'Quota set.';
    },
  });
}

function change({ entity, values }, reload) {
  dialog({
    title: 'Edit quota', action: 'Save', words: ['Limits per node for ', describe(entity), '. Clear a field to remove its limit.'],
    fields: valueFields(kindOf(entity), values),
    async act(filled) {
      await save(entity, filled, values);
      await reload();
      return 'Quota saved.';
    },
  });
}

function remove({ entity, values }, reload) {
  dialog({
    title: 'Remove this quota?', danger: true, action: 'Remove quota', words: ['All limits for ', describe(entity), ' are removed. Less specific quotas then apply.'],
    async act() {
      await save(entity, {}, values);
      await reload();
      return 'Quota removed.';
    },
  });
}

// quotasPage lists and edits client quotas.
export function quotasPage() {
  const reload = () => page.reload();
  const action = (title, run, quota) => ifAllowed('manage_quotas', button(title, () => run(quota, reload), { 'aria-label': `${title} ${entityText(quota.entity)}` }));
  const list = table({
    caption: 'Quotas', key: (quota) => JSON.stringify(quota.entity),
    columns: [
      { title: 'Applies to', class: 'topic', render: (quota) => [...describe(quota.entity), ...marks(about(quota)).flatMap((mark) => [' ', mark])] },
      {
        title: 'Limits per node',
        render: ({ values }) => h('div', { class: 'limits' },
          limitsOf(values).map(([key, { title, show }]) => h('div', { title: `${key}=${values[key]}` }, muted(`${title} `), h('span', { class: 'nowrap' }, show(values[key]))))),
      },
      { title: unseen('Actions'), class: 'does', render: (quota) => [action('Edit', change, quota), action('Remove', remove, quota)] },
    ].map((column) => ({ ...column, signature: (quota) => [quota.values, kindsOf(about(quota))] })),
  });
  const cards = findingCards();
  const page = searchedList({
    title: 'Quotas', what: 'quotas', path: 'quotas', list, empty: 'No quotas. Clients are not throttled.', notice: cards.element,
    controls: ifAllowed('manage_quotas', button('New quota', () => add(reload), { class: 'main' })),
  });
  return {
    ...page,
    update() {
      cards.update(findings((_, kind) => kind === 'tenant_throttled'));
      page.update();
    },
  };
}
