import { ifAllowed } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { badge, h, muted, name, unseen } from '../lib/dom.js';
import { dialog, field, sentence } from '../lib/form.js';
import { plural } from '../lib/format.js';
import { button } from '../widgets/page.js';
import { searchedList } from '../widgets/paged.js';
import { describeBlocked, fetchQueues } from '../widgets/queue_effects.js';
import { table } from '../widgets/table.js';

const operationsOf = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DELETE', 'DESCRIBE'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'],
  CLUSTER: ['CREATE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'IDEMPOTENT_WRITE'],
};

// label turns DESCRIBE_CONFIGS into "Describe configs".
const label = (value) => value[0] + value.slice(1).toLowerCase().replaceAll('_', ' ').replace(/ id$/, ' ID');
const choices = (values) => values.map((value) => [value, label(value)]);
const principalOf = (user) => (/^(User|Group):/.test(user) ? user : `User:${user}`);
const permissionBadge = (acl) => badge(acl.permission === 'DENY' ? 'bad' : 'good', label(acl.permission));

function resourceOf(acl) {
  if (acl.resource_type === 'CLUSTER') return ['Cluster'];
  if (acl.pattern_type === 'PREFIXED') return [muted(`${label(acl.resource_type)} prefix `), name(acl.name)];
  return [muted(`${label(acl.resource_type)} `), name(acl.name)];
}

const describe = (acl) => [
  permissionBadge(acl), ' ', name(acl.principal), ` ${label(acl.operation)} on `, resourceOf(acl), acl.host !== '*' && [' from ', name(acl.host)],
];

// resourceFields selects a resource type and a name. The cluster has no name, which also hides the fields in more.
function resourceFields(help, onType, ...more) {
  const named = [field({ name: 'name', title: 'Resource name', required: true, help }), ...more];
  function select(type) {
    for (const one of named) one.hidden = one.control.disabled = type === 'CLUSTER';
    onType(type);
  }
  select('TOPIC');
  return [field({ name: 'resource_type', title: 'Resource type', options: choices(Object.keys(operationsOf)), onchange: (event) => select(event.target.value) }), named];
}

function add(reload) {
  const operations = h('fieldset');
  const offer = (type) => operations.replaceChildren(h('legend', null, 'Operations'),
    ...['ALL', ...operationsOf[type]].map((operation) => field({ name: operation, title: label(operation), type: 'checkbox' })));
  dialog({
    title: 'New ACL', action: 'Add ACL', words: 'A deny overrides other ACLs and permissions, on every protocol.',
    fields: [
      field({ name: 'user', title: 'User', required: true, help: 'A name, * for every user, or Group:NAME for a group of the login provider. The user need not exist yet.' }),
      field({ name: 'permission', title: 'Permission', options: choices(['ALLOW', 'DENY']) }),
      resourceFields('A Kafka name, or * for all.', offer, field({ name: 'pattern_type', title: 'Pattern', options: choices(['LITERAL', 'PREFIXED']) })),
      h('div', { class: 'permissions' }, operations),
      field({ name: 'host', title: 'Host', value: '*', required: true, help: 'An IP address, a CIDR range, or * for all.' }),
    ],
    async act(values) {
      const common = {
        resource_type: values.resource_type, pattern_type: values.pattern_type, name: values.name?.trim(), principal: principalOf(values.user.trim()),
        host: values.host.trim(), permission: values.permission,
      };
      const acls = [...operations.querySelectorAll(':checked')].map((box) => ({ ...common, operation: box.name }));
      if (acls.length === 0) throw new Error('select at least one operation');
      const queues = await fetchQueues();
      const { created } = await api.change('POST', 'acls', { acls });
      const blocked = describeBlocked(queues, await fetchQueues());
      await reload();
      return created > 0 ? `${plural(created, 'ACL')} added.${blocked}` : 'These ACLs already exist.';
    },
  });
}

function check() {
  const operation = field({ name: 'operation', title: 'Operation', options: [] });
  const offer = (type) => operation.control.replaceChildren(...choices(operationsOf[type]).map(([value, title]) => h('option', { value }, title)));
  const verdict = h('div', { class: 'verdict', role: 'status' });
  dialog({
    title: 'Check access', action: 'Check', words: 'Shows the ACL or permission that decides a request.',
    fields: [
      field({ name: 'user', title: 'User', required: true }), resourceFields(null, offer), operation,
      field({ name: 'host', title: 'Host', help: 'The client’s IP address. Optional.' }),
      field({ name: 'groups', title: 'Groups', type: 'textarea', rows: 2, help: 'Those in the user’s token, one per line. Optional.' }), verdict,
    ],
    async act({ groups, ...values }) {
      verdict.replaceChildren();
      const query = new URLSearchParams(Object.entries(values).map(([key, value]) => [key, value.trim()]));
      query.set('user', query.get('user').replace(/^User:/, ''));
      for (const group of groups.split('\n')) if (group.trim()) query.append('member_of', group.trim());
      const decision = await api.get(`acls/check?${query}`);
      verdict.replaceChildren(h('b', { class: decision.allowed ? null : 'bad' }, decision.allowed ? 'Allowed' : 'Denied'),
        h('p', null, decision.acl ? describe(decision.acl) : sentence(decision.reason)), ...decision.notes.map((note) => h('small', null, sentence(note))));
      return false;
    },
  }).addEventListener('input', () => verdict.replaceChildren()); // it answered another question
}

function remove(acl, reload) {
  dialog({
    title: 'Remove this ACL?', danger: true, action: 'Remove ACL', words: describe(acl),
    async act() {
      const queues = await fetchQueues();
      await api.change('DELETE', `acls?${new URLSearchParams(acl)}`);
      const blocked = describeBlocked(queues, await fetchQueues());
      await reload();
      return `ACL removed.${blocked}`;
    },
  });
}

// aclsPage lists, adds, removes and checks access control lists.
export function aclsPage() {
  const reload = () => page.reload();
  const fixed = (column) => ({ ...column, signature: () => 0 }); // an ACL never changes
  const list = table({
    caption: 'ACLs', key: (acl) => JSON.stringify(acl),
    columns: [
      { title: 'Principal', class: 'topic', by: (acl) => acl.principal, render: (acl) => name(acl.principal) },
      { title: 'Operation', by: (acl) => `${acl.permission} ${acl.operation}`, render: (acl) => [permissionBadge(acl), ` ${label(acl.operation)}`] },
      { title: 'Resource', class: 'topic', by: (acl) => `${acl.resource_type} ${acl.name}`, render: resourceOf },
      { title: 'Host', class: 'nowrap', render: (acl) => name(acl.host) },
      {
        title: unseen('Actions'), class: 'does',
        render: (acl) => ifAllowed('manage_users', button('Remove', () => remove(acl, reload), { 'aria-label': `Remove ${label(acl.operation)} on ${acl.name} for ${acl.principal}` })),
      },
    ].map(fixed),
  });
  const page = searchedList({
    title: 'ACLs', what: 'ACLs', path: 'acls', list, empty: 'No ACLs. Only the permissions of users apply.',
    controls: [ifAllowed('read_users', button('Check access', check)), ifAllowed('manage_users', button('New ACL', () => add(reload), { class: 'main' }))],
  });
  return page;
}
