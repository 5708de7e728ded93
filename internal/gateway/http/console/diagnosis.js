// The server's diagnosis of the cluster. The console adds links, and judges nothing.

import * as api from './api.js';
import { badge, h, keyed, name, redraw, text } from './dom.js';
import { duration, number, plural, sum } from './format.js';
import { findTopic, live, mayReadServers, topics } from './live.js';
import { groupQuery } from './names.js';
import { button, groupLink, kafkaTopicLink, nodeLink, recordLink, section, topicLink } from './page.js';
import { timestamp, zone } from './zone.js';

// A check visits every partition, so the milliseconds between two grow with their number.
const interval = () => Math.min(60000, 5000 + 15 * sum(topics().map((topic) => topic.primaries.length)));
const patience = 15000; // the server waits for nodes that do not answer
const listed = 3; // affected objects of a finding, until it is expanded

const withCode = (words) => words.split('`').map((part, i) => (i % 2 === 1 ? h('code', null, part) : part));

function ageOf(since) {
  const age = Math.max(1e6, Date.now() * 1000 - since);
  return duration(age - (age % (age < 60e6 ? 1e6 : 60e6)));
}

// linksOf returns [address, title] for each page about an affected object, the most specific first.
function linksOf(kind, item) {
  const known = findTopic(item.stream_id, item.topic_id);
  const topic = known ? topicLink(item.stream_id, item.topic_id) : item.topic && kafkaTopicLink(item.topic);
  return [
    kind === 'transaction_blocking' && ['#/transactions', 'Transactions'],
    kind === 'tenant_throttled' && ['#/quotas', 'Quotas'],
    kind === 'tiering' && topic && [`${topic}/tiering`, 'Tiering'],
    item.group && [groupLink(item.group), 'Group'],
    topic && item.iggy_group && [`${topic}/groups${groupQuery(item.iggy_group)}`, 'Group'],
    topic && item.queue && [`${topic}/queue${groupQuery(item.queue)}`, 'Queue'],
    item.mirror && [`#/mirrors/${encodeURIComponent(item.mirror)}`, 'Mirror'],
    // The records of an open transaction cannot be read yet.
    topic && item.offset >= 0 && kind !== 'transaction_blocking' && [recordLink(topic, item.partition_id, item.offset), 'Record'],
    topic && (['partition_offline', 'under_replicated'].includes(kind) ? [`${topic}/partitions`, 'Partitions'] : [topic, 'Topic']),
    item.node && [nodeLink(item.node), 'Node'],
  ].filter(Boolean);
}

function affectedRow(kind) {
  const [words, since, links, step] = [h('bdi'), h('time'), h('span', { class: 'links' }), h('p', { class: 'step' })];
  return {
    element: h('li', null, words, since, links, step),
    update(item) {
      redraw(words, item.text, () => withCode(item.text));
      text(since, item.since ? `for ${ageOf(item.since)}` : '');
      since.title = item.since ? `Since ${timestamp(item.since).slice(0, 19)} ${zone()}` : '';
      redraw(step, item.next_step, () => item.next_step && [h('b', null, 'Next step: '), h('bdi', null, withCode(item.next_step))]);
      const all = linksOf(kind, item);
      redraw(links, all, () => all.map(([href, title]) => h('a', { href }, title)));
    },
  };
}

function findingCard({ kind, severity, summary }) {
  const [count, rows, omitted] = [h('small'), h('ul'), h('small')];
  const expand = button('', () => {
    limit = Infinity;
    update(latest);
  }, { class: 'quiet more' });
  let limit = listed;
  let latest = null;

  function update(finding) {
    latest = finding;
    // A step may name its object, so only an identical one is shared with the next row.
    const shown = finding.affected.slice(0, limit).map((item, i, all) => (item.next_step === all[i + 1]?.next_step ? { ...item, next_step: '' } : item));
    text(count, finding.count > 1 ? number(finding.count) : '');
    keyed(rows, shown, (item) => shown.indexOf(item), () => affectedRow(kind));
    expand.hidden = shown.length === finding.affected.length;
    text(expand, `Show ${number(finding.affected.length - shown.length)} more`);
    text(omitted, expand.hidden && finding.count > shown.length ? `and ${number(finding.count - shown.length)} more` : '');
  }

  const mark = severity === 'failure' ? badge('bad', 'Failure') : badge('warn', 'Warning');
  return { update, element: h('article', { class: 'finding', 'data-kind': kind }, h('h3', null, mark, name(summary), count), rows, expand, omitted) };
}

// verdictOf returns the tone and the words for a response, or for the error in its place.
function verdictOf({ error, healthy, diagnosis: findings }) {
  if (error) return ['unknown', `Health unknown: ${error.message}`];
  if (!healthy) return ['bad', 'Not healthy'];
  if (!findings) return ['unknown', 'No failure. This node is too old to report warnings'];
  return findings.length > 0 ? ['warn', plural(findings.reduce((n, finding) => n + finding.count, 0), 'warning')] : ['good', 'Healthy'];
}

// diagnosis returns the verdict for the page's header, and the section with the findings.
export function diagnosis() {
  const verdict = h('p', { class: 'health', role: 'status', hidden: true });
  const cards = h('div', { class: 'findings card' });
  const element = section('Needs attention', cards);
  let health = null;
  let due = 0; // Infinity during a check
  let checked = ''; // the live data at the last check; a change makes the next one due

  function draw() {
    const denied = live.nodesError?.status === 403;
    const [tone, words] = health ? verdictOf(health) : ['unknown', 'Checking health…'];
    verdict.className = `health ${tone}`;
    verdict.hidden = live.silent || denied;
    text(verdict, words);
    cards.classList.toggle('stale', Boolean(health?.error)); // the last known findings stay
    if (!health?.error) keyed(cards, health?.diagnosis ?? [], (finding) => `${finding.severity} ${finding.kind}`, findingCard);
    element.hidden = denied || cards.children.length === 0;
  }

  async function update() {
    draw();
    if (due === Infinity || !mayReadServers()) return; // without the permission, each denial would be audited
    const current = JSON.stringify([live.underReplicated, live.nodes.map((node) => [node.reachable, node.role, node.figures?.disk_full])]);
    if (Date.now() < due && current === checked) return;
    checked = current;
    due = Infinity;
    health = await api.read('GET', 'cluster/health', undefined, patience).catch((error) => ({ error }));
    due = Date.now() + (health.healthy ? interval() : Math.min(interval(), patience));
    draw();
  }

  return { verdict, element, update };
}
