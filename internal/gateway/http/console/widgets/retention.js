// Checks of the retention limits that a user enters.

import * as api from '../lib/api.js';
import { h } from '../lib/dom.js';
import { field } from '../lib/form.js';
import { kafkaTopicPath } from '../lib/names.js';

// requireUnit returns the trimmed value of a limit. It refuses a bare number, which would mean milliseconds or bytes.
export function requireUnit(key, input) {
  const value = input.trim();
  const units = key.endsWith('expiry') ? ['h', 'd'] : key.endsWith('.ms') ? ['ms', 'd'] : [' B', ' GB'];
  if (/^\+?[\d.,_ ]+$/.test(value)) throw new Error(`“${value}” needs a unit, such as ${units.map((unit) => value + unit).join(' or ')}`);
  return value;
}

const unknownLoss = 'This may delete records, and the cluster cannot tell how many.';

// previewLoss asks the server what a change deletes from a topic. The text is empty only if that is known to be nothing.
export async function previewLoss(kafkaName, change) {
  if (!kafkaName) return unknownLoss;
  try {
    return (await api.read('POST', `${kafkaTopicPath(kafkaName)}/configs/preview`, change)).summary;
  } catch (error) {
    if (error.status === 400 && error.code !== 'feature_unavailable') throw error; // the change is invalid
    return unknownLoss;
  }
}

// lossReview is the part of a form that shows what a change deletes. describe returns the text for a change, like previewLoss.
export function lossReview(describe, { pending = 'Not saved yet.', consent = 'Delete these records' } = {}) {
  const element = h('div', { class: 'stack tight', hidden: true });
  let reviewed = null;
  return {
    element,
    // accepted reports whether the change deletes nothing, or the user has agreed to it.
    async accepted(change) {
      if (reviewed === JSON.stringify(change) && element.querySelector('input').checked) return true;
      const loss = await describe(change);
      reviewed = JSON.stringify(change);
      element.hidden = loss === '';
      element.replaceChildren(h('p', { class: 'warning', role: 'alert' }, `${pending} ${loss}`),
        field({ title: consent, type: 'checkbox' }));
      element.querySelector('input').focus();
      return element.hidden;
    },
  };
}
