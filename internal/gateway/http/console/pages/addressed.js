// Binds the page of a stream or topic to the object that its address names.

import { h } from '../lib/dom.js';
import { live, poll, topics } from '../lib/live.js';
import { addressOf, placeholder, showPresence, streamLink } from '../widgets/page.js';
import { pagePath, pageQuery } from '../lib/query.js';

// The beginnings of addresses. One with ids is replaced as soon as the names are known.
export const streamPattern = '#/(?:streams/(?<stream>[0-9]+)|stream/(?<streamName>[^/]+))';
export const topicPattern = `(?:#/topics/(?<kafkaName>[^/]+)|${streamPattern}/(?:topics/(?<topic>[0-9]+)|topic/(?<topicName>[^/]+)))`;

const isStream = (stream, address) => stream.id === address.stream || stream.name === address.streamName;

export const ofStream = (make) => addressed(make, { noun: 'Stream', all: () => live.streams ?? [], matches: isStream, link: streamLink });

export const ofTopic = (make) => addressed(make, {
  noun: 'Topic', all: topics, link: addressOf,
  matches: (topic, address) => topic.kafka_name === address.kafkaName
    || (isStream(topic.stream, address) && (topic.id === address.topic || topic.name === address.topicName)),
});

// addressed wraps the constructor of a page. It passes the ids, and find, which returns the latest data of the object that the page was made
// for. A successor gets a new page, so a dialog that is still open keeps the old pins. A page with followsSuccessor stays if the ids do.
function addressed(make, { noun, all, matches, link }) {
  return (address) => {
    const state = placeholder();
    const absent = h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, noun)), state.element);
    const element = h('div', null, absent);
    let shown = null; // {object, page}
    let named = null; // the object's link, once it has been found
    let path = pagePath();
    let current = all().some((one) => matches(one, address)); // whether the live data can tell that the object does not exist

    const sameIDs = (one) => one.id === shown?.object.id && one.stream?.id === shown.object.stream?.id;
    const renamed = (one) => sameIDs(one) && one.pin && one.pin === shown.object.pin;

    function replacePage(object) {
      shown?.page.close?.();
      const next = object && { object };
      if (next) next.page = make({ ...address, stream: (object.stream ?? object).id, topic: object.id, find: () => next.object });
      shown = next;
      element.replaceChildren(shown?.page.element ?? absent);
    }

    function update() {
      if (path !== pagePath()) return; // the user has left
      const found = all().find(renamed) ?? all().find((one) => (named ? link(one) === named : matches(one, address)));
      if (found && sameIDs(found) && (found.pin === shown.object.pin || shown.page.followsSuccessor)) shown.object = found;
      else if (found || shown) replacePage(found);
      if (found && named !== link(found)) {
        named = link(found);
        history.replaceState(null, '', named + (address.rest ?? '') + pageQuery());
        path = pagePath();
      }
      if (found) shown.page.update();
      else if (current) showPresence(state, noun, false);
      else state.loading(`the ${noun.toLowerCase()}`);
    }

    if (!current) {
      poll().then(() => {
        current = true;
        update();
      });
    }
    return {
      title: noun, element, update,
      close() {
        path = null;
        shown?.page.close?.();
      },
    };
  };
}
