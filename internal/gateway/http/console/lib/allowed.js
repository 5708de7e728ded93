// Hides the controls that the user may not use. The server decides: see /allowed-actions in docs/openapi.yaml.

import * as api from './api.js';

const maxAge = 10000; // milliseconds for which an answer is not checked again
const maxChecks = 100; // per request

let answers = new Map(); // by a check's JSON: {allowed, asked}
let scheduled = false;

const mark = (element) => element.setAttribute('data-allowed', answers.get(element.dataset.check)?.allowed ?? 'unknown');

// onTopic is the object of a check. topic is live data, and name that of a group or queue.
export const onTopic = (topic, name) => ({ stream_id: topic.stream.id, topic_id: topic.id, name });

// ifAllowed returns the element, which is visible only while the user may perform the action.
export function ifAllowed(action, element, object) {
  element.dataset.check = JSON.stringify({ action, ...object });
  mark(element);
  if (!scheduled) queueMicrotask(refreshAllowed);
  scheduled = true;
  return element;
}

export function forgetAllowed() {
  answers = new Map();
}

// refreshAllowed asks about the controls in the document whose answer is missing or old.
export async function refreshAllowed() {
  scheduled = false;
  const controls = () => [...document.querySelectorAll('[data-check]')];
  const needed = new Set(controls().map((element) => element.dataset.check));
  const now = performance.now();
  const due = [];
  for (const check of needed) if (!answers.has(check)) answers.set(check, { asked: -Infinity });
  for (const [check, answer] of answers) {
    if (now - answer.asked < maxAge) continue;
    answer.asked = now;
    if (needed.has(check)) due.push([JSON.parse(check), answer]);
    else answers.delete(check);
  }
  while (due.length > 0) {
    await ask(due.splice(0, maxChecks));
    controls().forEach(mark);
  }
}

async function ask(batch) {
  try {
    const { allowed } = await api.read('POST', 'allowed-actions', { checks: batch.map(([check]) => check) });
    batch.forEach(([, answer], i) => { answer.allowed = allowed[i]; });
  } catch (error) {
    for (const [, answer] of batch) {
      if (error.status === 404) answer.allowed ??= true; // the page has failed over to a node of an older release
      else answer.asked = -Infinity;
    }
  }
}
