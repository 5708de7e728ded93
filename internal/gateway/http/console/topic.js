import { configs } from './configs.js';
import { consumers } from './consumers.js';
import { h, name, redraw } from './dom.js';
import { bytes, known, measuredRate, number } from './format.js';
import { messages, sendMessage } from './messages.js';
import { mirrorBadge, readOnly } from './mirrors.js';
import { inKafkaStream } from './names.js';
import { addressOf, breadcrumbs, button, streamLink, summary } from './page.js';
import { partitions } from './partitions.js';
import { topicQueues } from './queues.js';
import { settings } from './settings.js';
import { tiering } from './tier.js';
import { topicLag } from './topics.js';
import { blockedNotice } from './transactions.js';

const tabs = { messages, consumers, queues: topicQueues, partitions, tiering, configuration: configs, settings };

// topic is the page of a topic. Each tab is created with the topic's API path and a function that returns its live data.
export function topic({ stream, topic: id, tab, find }) {
  if (!Object.hasOwn(tabs, tab)) tab = 'messages';
  const path = `streams/${stream}/topics/${id}`;
  const content = tabs[tab](path, find);
  const crumbs = breadcrumbs();
  const title = h('h1', { tabindex: -1 });
  const send = button('Send message', () => sendMessage(path, find()), { class: 'main' });
  const totals = summary();
  const blocked = blockedNotice(`${path}/`);
  const nav = h('nav', { class: 'tabs', 'aria-label': 'Topic' });

  function update() {
    const found = find();
    send.hidden = readOnly(found);
    const inStream = !inKafkaStream(found);
    redraw(title, [found.name, found.mirror], () => [name(found.name, { title: null }), mirrorBadge(found)]);
    redraw(nav, addressOf(found), () => Object.keys(tabs).map((one) => (
      h('a', { href: `${addressOf(found)}/${one}`, 'aria-current': one === tab && 'page' }, one.charAt(0).toUpperCase() + one.slice(1)))));
    crumbs.update([['#/topics', 'Topics'], ...(inStream ? [[streamLink(found.stream), found.stream.name]] : [])]);
    totals.update([
      ...(inStream && found.kafka_name ? [['Kafka name', found.kafka_name]] : []),
      ['Partitions', number(found.primaries.length)], ['Messages', known(found.stats?.messages)], ['Size', known(found.stats?.bytes, bytes)],
      ['Messages/s', measuredRate(found.rate)], ['Consumer lag', topicLag(found)],
    ]);
    if (found.stats) blocked.update();
    content.update(found);
  }

  return {
    close: content.close, update,
    followsSuccessor: tab === 'messages', // the live tail reports a purge, and continues
    element: h('div', { class: 'stack' }, h('header', { class: 'title' }, crumbs.element, title, send), totals.element, blocked.element, nav, content.element),
  };
}
