// The buttons and dialogs that control a mirror. A dialog acts on the mirror as it was shown, by its pin.

import { ifAllowed } from '../lib/allowed.js';
import * as api from '../lib/api.js';
import { h, name } from '../lib/dom.js';
import { dialog, field } from '../lib/form.js';
import { known, plural, sum } from '../lib/format.js';
import { poll } from '../lib/live.js';
import { button } from './page.js';

const timeout = 60000; // milliseconds; a promotion waits for the source

export const unpromoted = (mirror) => mirror.topics.filter((topic) => topic.state !== 'promoted');

const pathOf = (mirror) => `mirrors/${encodeURIComponent(mirror.settings.name)}`;
const hasStopped = (mirror) => mirror.topics.some((topic) => topic.state === 'stopped');
const flag = (key, title) => field({ name: key, title, type: 'checkbox' });
const topicChoice = (mirror) => field({
  name: 'topic', title: 'Topic', options: [['', 'All topics of the mirror'], ...unpromoted(mirror).map((topic) => [topic.name, topic.name])],
});

const pause = (mirror) => ({
  verb: 'pause', title: 'Pause this mirror?', action: 'Pause mirror', done: 'Mirror paused.',
  words: [name(mirror.settings.name), ' stops copying and forwarding writes. Records that the source deletes meanwhile are never copied.'],
});

const resume = (mirror) => ({
  verb: 'resume', title: 'Resume this mirror?', action: 'Resume mirror', done: 'Mirror resumed.',
  words: [name(mirror.settings.name), ' continues to copy, and restarts its stopped topics.'],
  fields: [hasStopped(mirror) && flag('accept_gaps', 'Accept gaps: compacted topics may keep keys that the source has deleted')],
});

const promote = (mirror) => ({
  verb: 'promote', title: 'Promote topics?', action: 'Promote', done: 'Promotion complete.', danger: true,
  words: ['The topics become writable here, and ', name(mirror.settings.name), ' no longer copies them. This cannot be undone. ',
    'It is refused while records or offsets would be left behind.'],
  fields: [
    topicChoice(mirror), flag('deny_writes', 'Add an ACL at the source that denies writes'),
    flag('force', 'Pass the blockers that name --force, and accept their loss'),
  ],
});

function failOver(mirror) {
  const lag = known(sum(unpromoted(mirror).map((topic) => topic.lag_offsets)), (n) => plural(n, 'offset'));
  const pending = mirror.groups.filter((group) => group.pending).length;
  return {
    verb: 'failover', title: 'Fail over without the source?', action: 'Fail over', done: 'Failover complete. Restart all clients.', danger: true,
    words: ['The topics become writable here. Records that ', name(mirror.settings.name), ' has not copied are lost, and this cannot be undone. ',
      'If the source is available, promote instead.'],
    fields: [
      h('p', { class: 'warning' }, lag ? `The last known lag is ${lag}, and the source may have newer records.` : 'The lag is unknown.',
        mirror.missing_topics && ` The mirror lacks ${plural(mirror.missing_topics.length, 'selected topic')}.`,
        pending > 0 && ` The offsets of ${plural(pending, 'group')} may not have been copied.`),
      topicChoice(mirror),
    ],
  };
}

function control(mirror, { verb, done, ...question }, reload) {
  dialog({
    ...question,
    async act({ topic, ...checked }) {
      const body = { topics: topic ? [topic] : undefined, ...Object.fromEntries(Object.keys(checked).map((key) => [key, true])) };
      await api.change('POST', `${pathOf(mirror)}/${verb}`, body, [mirror.pin], timeout);
      await Promise.all([reload(), poll()]);
      return done;
    },
  });
}

function remove(mirror) {
  dialog({
    title: 'Delete this mirror?', action: 'Delete mirror', danger: true,
    words: ['This deletes ', name(mirror.settings.name), ', so its source is no longer watched for stranded records. Topics and ACLs are kept.'],
    async act() {
      await api.change('DELETE', pathOf(mirror), undefined, [mirror.pin]);
      location.hash = '#/mirrors';
      return 'Mirror deleted.';
    },
  });
}

// mirrorActions has the buttons that apply to the mirror that update was last called with, or none for null.
export function mirrorActions(mirrorName, reload) {
  let shown = null;
  const opens = (question) => () => control(shown, question(shown), reload);
  const copying = () => unpromoted(shown).length > 0;
  const buttons = [
    [button('Pause', opens(pause)), () => !shown.paused], [button('Resume', opens(resume)), () => shown.paused || hasStopped(shown)],
    [button('Promote', opens(promote)), copying], [button('Fail over', opens(failOver), { class: 'risky' }), copying],
    [button('Delete mirror', () => remove(shown), { class: 'risky' }), () => !copying()],
  ];
  function update(mirror) {
    shown = mirror;
    for (const [element, applies] of buttons) element.hidden = !shown || !applies();
  }
  update(null);
  return { update, element: ifAllowed('manage_mirror', h('div', { class: 'actions' }, buttons.map(([element]) => element)), { name: mirrorName }) };
}
