// Warnings of risks that leave the cluster healthy.

import { h, text } from '../lib/dom.js';
import { live } from '../lib/live.js';

// withFactorWarning adds a warning to the field of a replication factor, while that is 2 and the cluster may have a third node.
export function withFactorWarning(field) {
  const warning = h('p', { class: 'warning', role: 'status' });
  const input = field.querySelector('input');
  const update = () => text(warning, Number(input.value) === 2 && ![1, 2].includes(live.nodes.length)
    ? 'With two replicas, unlike in Kafka, one stopped node stops reads and writes in the partitions that it holds. Use three.' : '');
  input.addEventListener('input', update);
  update();
  return h('div', { class: 'stack tight' }, field, warning);
}
