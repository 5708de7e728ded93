// Building blocks of pages.

import { h, name, redraw, value } from '../lib/dom.js';
import { sentence } from '../lib/form.js';
import { findTopic, live } from '../lib/live.js';
import { groupQuery, inKafkaStream } from '../lib/names.js';
import { recall, remember } from '../lib/query.js';

export const button = (title, onclick, properties) => h('button', { type: 'button', onclick, ...properties }, title);

// Addresses have names, because ids are reused.
export const streamLink = (stream) => `#/stream/${encodeURIComponent(stream.name)}`;
export const namedTopicLink = (stream, topic) => `${streamLink(stream)}/topic/${encodeURIComponent(topic.name)}`;
export const kafkaTopicLink = (kafkaName) => `#/topics/${encodeURIComponent(kafkaName)}`;

// addressOf takes a topic of the live data.
export const addressOf = (topic) => (inKafkaStream(topic) ? kafkaTopicLink(topic.name) : namedTopicLink(topic.stream, topic));

// topicLink is for a response without names. If the topic is not in the live data yet, its page replaces the ids.
export function topicLink(stream, id) {
  const topic = findTopic(stream, id);
  return topic ? addressOf(topic) : `#/streams/${stream}/topics/${id}`;
}

// recordLink takes the address of a topic. The page lists the records from the offset on, and opens the one at it.
export const recordLink = (topic, partition, offset) => `${topic}?partition=${partition}&from=offset&offset=${offset}&open=1`;

export const groupLink = (group) => `#/kafka-group${groupQuery(group)}`;
export const nodeLink = (node) => `#/nodes/${encodeURIComponent(node)}`;

// nameLink is a link that wraps in its table cell. An optional mark follows it.
export const nameLink = (href, title, mark) => h('div', { class: 'path' }, h('a', { href }, name(title)), mark);

export const section = (title, content, ...controls) => h('section', null, h('header', null, h('h2', null, title), controls), content);

// filterInput is a search field. Its apply(items, texts) keeps the items whose texts(item) contain each word of the input, in any case.
// The input is kept in the address under key, unless that is null.
export function filterInput(label, oninput, { hint = label, key = 'search' } = {}) {
  const input = h('input', { type: 'search', 'aria-label': label, placeholder: hint, value: key && recall(key), oninput });
  if (key) input.addEventListener('input', () => remember({ [key]: input.value }));
  input.apply = (items, texts) => {
    const words = input.value.toLowerCase().match(/\S+/g);
    const matches = (all) => words.every((word) => all.includes(word));
    return words ? items.filter((item) => matches(texts(item).join('\n').toLowerCase())) : items;
  };
  return input;
}

// topicPath links to a stream and, if there is one, to a topic in it.
export const topicPath = (stream, topic) => h('div', { class: 'path' },
  h('a', { href: streamLink(stream), class: 'stream' }, name(stream.name)), h('span', { class: 'slash' }, '/'),
  topic ? h('a', { href: namedTopicLink(stream, topic) }, name(topic.name)) : h('small', null, 'no topics'));

// breadcrumbs shows the parent pages, each given as [link, title].
export function breadcrumbs() {
  const element = h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumbs' });
  const draw = (links) => links.flatMap(([href, title], i) => [i > 0 && h('span', null, '›'), h('a', { href }, name(title))]);
  return { element, update: (links) => redraw(element, links, () => draw(links)) };
}

// summary shows a row of values, each given as [title, formatted value or null].
export function summary(kind = '') {
  const element = h('dl', { class: `summary ${kind}` });
  return {
    element,
    update(entries) {
      const titles = entries.map(([title]) => title);
      redraw(element, titles, () => titles.map((title) => h('div', null, h('dt', null, title), h('dd'))));
      entries.forEach(([, shown], i) => value(element.children[i].lastChild, shown));
    },
  };
}

// facts is a summary of long values, such as addresses.
export const facts = () => summary('facts');

// placeholder takes the place of content that is loading, missing, denied or failed.
export function placeholder() {
  const element = h('div', { class: 'placeholder', role: 'status', hidden: true });
  function show(kind, title, detail) {
    element.hidden = false;
    element.dataset.kind = kind;
    redraw(element, [title, detail], () => [h('b', null, title), detail && h('p', null, detail)]);
  }
  return {
    element,
    hide() { element.hidden = true; },
    loading: (what) => show('loading', `Loading ${what}…`),
    empty: (title, detail) => show('empty', title, detail),
    fail(what, error, permission, scope) {
      if (error.status === 403) show('denied', `You do not have permission to view ${what}`, `This requires the permission “${permission}”${scope ? ` ${scope}` : ''}.`);
      else show('error', `Could not load ${what}`, sentence(error.message));
    },
  };
}

// showPresence explains why a stream or topic of the live data is not shown, or hides the placeholder if it is.
export function showPresence(state, what, found) {
  if (found) state.hide();
  else if (live.streams) state.empty(`${what} not found`, 'It does not exist, or you do not have permission to view it.');
  else if (live.streamsError) state.fail(`the ${what.toLowerCase()}`, live.streamsError);
  else state.loading(`the ${what.toLowerCase()}`);
}
