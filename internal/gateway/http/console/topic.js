import { configs } from './configs.js';
import { consumers } from './consumers.js';
import { h, name, redraw } from './dom.js';
import { bytes, known, measuredRate, number } from './format.js';
import { findTopic, poll, topics } from './live.js';
import { messages, sendMessage } from './messages.js';
import { mirrorBadge, readOnly } from './mirrors.js';
import { inKafkaStream } from './names.js';
import { breadcrumbs, button, placeholder, showPresence, summary, topicLink } from './page.js';
import { partitions } from './partitions.js';
import { topicQueues } from './queues.js';
import { settings } from './settings.js';
import { tiering } from './tier.js';
import { topicLag } from './topics.js';
import { blockedNotice } from './transactions.js';

const tabs = { messages, consumers, queues: topicQueues, partitions, tiering, configuration: configs, settings };

// topic is the page of a topic. Each tab is created with the topic's API path and a function that returns its live data.
export function topic({ stream, topic: id, tab }) {
  if (!Object.hasOwn(tabs, tab)) tab = 'messages';
  const path = `streams/${stream}/topics/${id}`;
  const find = () => findTopic(stream, id);
  const content = tabs[tab](path, find);
  const crumbs = breadcrumbs();
  const title = h('h1', { tabindex: -1 });
  const send = button('Send message', () => sendMessage(path, find()), { class: 'main' });
  const state = placeholder();
  const totals = summary();
  const blocked = blockedNotice(`${path}/`);
  const body = h('div', { class: 'stack' }, totals.element, blocked.element,
    h('nav', { class: 'tabs', 'aria-label': 'Topic' }, Object.keys(tabs).map((one) => (
      h('a', { href: `#/${path}/${one}`, 'aria-current': one === tab && 'page' }, one.charAt(0).toUpperCase() + one.slice(1))))),
    content.element);

  function update() {
    const found = find();
    showPresence(state, 'Topic', found);
    body.hidden = !found;
    send.hidden = !found || readOnly(found);
    const inStream = found && !inKafkaStream(found);
    redraw(title, [found?.name, found?.mirror], () => (found ? [name(found.name, { title: null }), mirrorBadge(found)] : 'Topic'));
    crumbs.update([['#/topics', 'Topics'], ...(inStream ? [[`#/streams/${stream}`, found.stream.name]] : [])]);
    if (!found) return;
    totals.update([
      ...(inStream && found.kafka_name ? [['Kafka name', found.kafka_name]] : []),
      ['Partitions', number(found.primaries.length)], ['Messages', known(found.stats?.messages)], ['Size', known(found.stats?.bytes, bytes)],
      ['Messages/s', measuredRate(found.rate)], ['Consumer lag', topicLag(found)],
    ]);
    if (found.stats) blocked.update();
    content.update(found);
  }

  return {
    title: 'Topic', close: content.close, update,
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, crumbs.element, title, send), state.element, body),
  };
}

// topicByName forwards to the page of the topic with a Kafka name.
export function topicByName({ name: wanted, tab }) {
  const state = placeholder();
  const find = () => topics().find((one) => one.kafka_name === wanted);
  let current = Boolean(find()); // whether the live data can tell that the topic does not exist
  let closed = false;

  function update() {
    const found = find();
    if (found) location.replace(`${topicLink(found.stream.id, found.id)}${tab ? `/${tab}` : ''}`);
    else if (current) showPresence(state, 'Topic', false);
    else state.loading('the topic');
  }

  if (!current) {
    poll().then(() => {
      current = true;
      if (!closed) update();
    });
  }
  return {
    title: 'Topic', update, close() { closed = true; },
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, h('h1', { tabindex: -1 }, name(wanted, { title: null }))), state.element),
  };
}
