// The dialog that resets the offsets of a Kafka group.

import * as api from '../lib/api.js';
import { badge, h, muted, name, text } from '../lib/dom.js';
import { dialog, field } from '../lib/form.js';
import { number, plural } from '../lib/format.js';
import { kafkaPins, poll, topics as liveTopics } from '../lib/live.js';
import { groupQuery } from '../lib/names.js';
import { describeMovements, fetchLogs, movementOf, unknownMovement } from './record_count.js';
import { table } from './table.js';
import { parseTime, zone } from '../lib/zone.js';

const targets = [
  ['start', 'Earliest'], ['end', 'Latest'], ['timestamp', 'Timestamp'], ['offset', 'Offset'], ['shift', 'Shift by'], ['group', 'Offsets of another group'],
];

// seekGroup previews new offsets with a dry run, and then commits exactly those, so a repeated shift is not applied twice. Without a
// group it asks for the names of a group and a topic. topics are the choices, and topic is the selected one. done gets the group's name.
export function seekGroup({ group, topics, topic = '', done }) {
  let planned = null; // the previewed offsets; null once an input has changed
  let pins = null; // of the topics before that preview
  let edits = 0;
  const inputs = {
    timestamp: field({ name: 'timestamp', title: `Time (${zone()})`, type: 'datetime-local', step: 1, required: true }),
    offset: field({ name: 'offset', title: 'Next offset to consume', type: 'number', min: 0, max: Number.MAX_SAFE_INTEGER, required: true }),
    shift: field({
      name: 'shift', title: 'Number of records', type: 'number', min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER, required: true,
      help: 'A negative number moves back.',
    }),
    group: field({ name: 'source', title: 'Group to copy from', required: true }),
  };
  const partitions = field({ name: 'partitions', title: 'Partitions', placeholder: 'All partitions', help: 'For example 0, 2.' });
  const changes = changeTable();
  const warning = h('p', { class: 'warning' });
  const effect = h('p');
  const preview = h('div', { class: 'stack tight preview-offsets', role: 'region', 'aria-label': 'Preview', tabindex: -1, hidden: true },
    warning, effect, changes.element);
  const element = dialog({
    title: group ? 'Reset offsets' : 'New Kafka group', action: 'Preview', act,
    words: group ? [name(group), ' will resume from the new offsets. The group must have no members.']
      : 'Kafka’s consumers create their groups. Create one here to choose where it starts.',
    fields: [
      !group && field({ name: 'name', title: 'Group ID', required: true }),
      topics?.length ? field({ name: 'topic', title: 'Topic', value: topic, options: [...(topic ? [] : [['', 'All topics of the group']]), ...topics.map((one) => [one, one])] })
        : field({ name: 'topic', title: 'Topic', required: true }),
      partitions, field({ name: 'to', title: group ? 'Reset to' : 'Start at', options: targets.filter(([to]) => group || to !== 'shift') }),
      Object.values(inputs), preview,
    ],
  });
  const form = element.querySelector('form');
  const submit = form.querySelector('button.main');
  let seen = null;

  // arrange shows the inputs that apply, and discards a preview that was made for other values.
  function arrange() {
    const show = (label, shown) => { label.hidden = label.control.disabled = !shown; };
    for (const [to, input] of Object.entries(inputs)) show(input, to === form.elements.to.value);
    show(partitions, form.elements.topic.required || form.elements.topic.value !== '');
    const now = JSON.stringify([...new FormData(form)]);
    if (now === seen) return; // a change event follows the input events when the focus leaves
    seen = now;
    edits++;
    planned = null;
    preview.hidden = true;
    text(submit, 'Preview');
  }

  async function act(values) {
    const groupName = group ?? values.name;
    const seek = (body, pinned) => api.change('POST', `kafka/group/seek${groupQuery(groupName)}`, body, pinned);
    if (planned) {
      await seek({ to: 'offsets', offsets: planned.map((row) => ({ topic: row.topic, partition_id: row.partition_id, offset: row.offset })) },
        planned.map((row) => pins.get(row.topic)));
      await Promise.all([done(groupName), poll()]);
      return group ? 'Offsets reset.' : 'Offsets committed.';
    }
    const before = edits;
    await poll();
    pins = kafkaPins();
    const plan = await seek({ ...request(values), dry_run: true });
    const counted = await withMovements(plan.offsets);
    if (before !== edits) return false;
    planned = counted;
    text(effect, group ? describeMovements(planned.map((row) => row.movement)) || 'This skips and repeats no records.' : '');
    changes.update(planned);
    text(warning, plan.members_count > 0 ? `The group has ${plural(plan.members_count, 'member')}. Stop all members before you reset its offsets.` : '');
    preview.hidden = false;
    preview.focus(); // so that a second Enter does not commit what has not been read
    text(submit, `Commit ${plural(planned.length, 'offset')}`);
    return false;
  }

  form.addEventListener('input', arrange);
  form.addEventListener('change', arrange);
  arrange();
}

// request converts the values of the form to the body of a seek.
function request({ to, topic, partitions = '', ...values }) {
  const ids = partitions.split(/[\s,]+/).filter(Boolean);
  if (!ids.every((id) => /^\d{1,9}$/.test(id))) throw new Error('Enter partition numbers separated by commas, such as 0, 2');
  const selected = partitions.trim() ? [...new Set(ids.map(Number))] : undefined;
  const body = { to, topics: topic ? [{ topic: topic.trim(), partitions: selected }] : undefined };
  if (to === 'group') body.group = values.source;
  else if (to === 'timestamp') body.value = parseTime(values.timestamp);
  else if (to in values) body.value = Number(values[to]);
  return body;
}

// withMovements adds to each planned offset how many records it skips or repeats. Without a committed offset, that is unknown.
async function withMovements(offsets) {
  const names = new Set(offsets.map((row) => row.topic));
  const logs = new Map();
  for (const topic of liveTopics().filter((one) => names.has(one.kafka_name))) {
    logs.set(topic.kafka_name, await fetchLogs(`streams/${topic.stream.id}/topics/${topic.id}`));
  }
  return offsets.map((row) => {
    const log = logs.get(row.topic)?.[row.partition_id];
    return { ...row, movement: row.previous_offset === null ? unknownMovement : movementOf(log, row.previous_offset, row.offset) };
  });
}

function difference({ movement: { skipped, repeated } }) {
  if (skipped === null) return '–';
  if (skipped > 0) return `skips ${number(skipped)}`;
  return repeated > 0 ? `replays ${number(repeated)}` : 'none';
}

function changeTable() {
  return table({
    caption: 'Preview of the new offsets', key: (row) => `${row.topic}/${row.partition_id}`, empty: '',
    columns: [
      { title: 'Topic', signature: (row) => row.topic, render: (row) => name(row.topic) },
      { title: 'Partition', number: true, text: (row) => String(row.partition_id) },
      {
        title: 'Committed', number: true, signature: (row) => row.previous_offset,
        render: (row) => (row.previous_offset === null ? muted('none') : number(row.previous_offset)),
      },
      { title: 'New', number: true, text: (row) => number(row.offset) },
      {
        title: 'Change', class: 'nowrap', minor: true, signature: (row) => [difference(row), row.clamped],
        render: (row) => [difference(row), row.clamped && ' ', row.clamped && badge('warn', 'Clamped', 'The target is before the log start or after the end')],
      },
    ],
  });
}
