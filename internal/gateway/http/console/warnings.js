// Warnings of risks that leave the cluster healthy.

import * as api from './api.js';
import { h, redraw, text } from './dom.js';
import { live } from './live.js';

// healthWarnings shows the warnings of the server's health check.
export function healthWarnings() {
  const element = h('div', { class: 'stack tight', role: 'status', hidden: true });
  let due = 0;

  async function update() {
    if (Date.now() < due || live.nodes.length === 0) return; // without the permission, each denial would be audited
    due = Infinity;
    const { diagnosis } = await api.get('cluster/health').catch(() => ({}));
    const warnings = diagnosis?.flatMap((one) => (one.severity === 'warning' ? one.affected.map((it) => it.text) : []));
    due = Date.now() + 15000;
    if (!warnings) return; // the last known ones stay
    element.hidden = warnings.length === 0;
    redraw(element, warnings, () => warnings.map((warning) => h('p', { class: 'warning' }, warning)));
  }

  return { element, update };
}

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
