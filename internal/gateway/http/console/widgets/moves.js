// The replica moves that are running in the cluster.

import { ifAllowed } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { badge, h, muted, name, unseen } from '../lib/dom.js';
import { dialog } from '../lib/form.js';
import { bytes } from '../lib/format.js';
import { findTopic, live, poll } from '../lib/live.js';
import { button, topicLink } from './page.js';
import { table } from './table.js';

function subject(move) {
  if (move.kind === 'metadata') return muted('Metadata');
  if (move.kind !== 'partition') return muted(`Kafka group coordinator ${move.partition_id}`);
  const topic = findTopic(move.stream_id, move.topic_id)?.kafka_name || `${move.stream ?? move.stream_id}/${move.topic ?? move.topic_id}`;
  return h('a', { href: `${topicLink(move.stream_id, move.topic_id)}/partitions` }, name(`${topic}/${move.partition_id}`));
}

function cancel(move) {
  const pin = findTopic(move.stream_id, move.topic_id)?.pin;
  dialog({
    title: 'Cancel this move?', action: 'Cancel the move', words: 'The partition stays on its previous nodes, and the copied data is deleted.',
    async act() {
      await api.change('DELETE', `streams/${move.stream_id}/topics/${move.topic_id}/partitions/${move.partition_id}/move`, undefined, [pin]);
      await poll();
      return 'Move canceled.';
    },
  });
}

// moves is the section of the overview that lists them. It is hidden while there are none.
export function moves() {
  const key = (move) => [move.kind, move.stream_id, move.topic_id, move.partition_id].join('/');
  const nodes = (side) => (move) => move[side].join(', ') || '–';
  const list = table({
    caption: 'Replica moves', key, empty: '',
    columns: [
      { title: 'Partition', signature: (move) => [move.stream, move.topic], render: subject },
      { title: 'From', text: nodes('from') },
      { title: 'To', text: nodes('to') },
      {
        title: 'Step', class: 'badges', signature: (move) => [move.step, move.stalled],
        render: (move) => [badge('plain', move.step), move.stalled && badge('bad', 'Stalled', 'No progress for a minute')],
      },
      { title: 'Left to copy', number: true, text: (move) => bytes(move.bytes_left) },
      {
        title: unseen('Actions'), class: 'does', signature: key,
        render: (move) => move.kind === 'partition' && ifAllowed('manage_servers', button('Cancel', () => cancel(move))),
      },
    ],
  });
  const element = h('section', { hidden: true }, h('header', null, h('h2', null, 'Replica moves')), list.element);
  return {
    element,
    update() {
      list.update(live.moves);
      element.hidden = live.moves.length === 0;
    },
  };
}
