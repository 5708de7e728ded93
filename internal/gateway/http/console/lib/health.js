// The health check that all pages share, and its findings about one object. The server judges; the console only selects.

import * as api from './api.js';
import { sum } from './format.js';
import { live, mayReadServers, notify, topics } from './live.js';

// A check visits every partition, so the milliseconds between two grow with their number.
const maxInterval = 60000;
const interval = () => Math.min(maxInterval, 5000 + 15 * sum(topics().map((topic) => topic.primaries.length)));
const patience = 15000; // the server waits for nodes that do not answer

// check writes only to its argument, which a logout discards. After an error the last findings stay.
async function check(state) {
  state.running = true;
  state.report = await api.read('GET', 'cluster/health', undefined, patience).catch((error) => ({ error, diagnosis: state.report?.diagnosis }));
  state.due = Date.now() + (state.report.healthy ? interval() : Math.min(interval(), patience));
  state.running = false;
  notify();
}

// health returns the latest report, or null, and starts a check if one is due. A page that shows no findings therefore causes none.
export function health() {
  if (!mayReadServers()) return null; // each denial would be audited
  const state = live.health;
  const cluster = JSON.stringify([live.underReplicated, live.nodes.map((node) => [node.reachable, node.role, node.figures?.disk_full])]);
  if (!state.running && (Date.now() >= state.due || cluster !== state.cluster)) {
    if (Date.now() > state.due + maxInterval) state.report = null; // too old to show during the check
    state.cluster = cluster;
    check(state);
  }
  return state.report;
}

// expireHealth makes a check due.
export function expireHealth() {
  live.health.cluster = null;
}

// findings returns the diagnosis with only the cases for which selects(item, kind) is true. count and reported remain those of the cluster.
export const findings = (selects) => (health()?.diagnosis ?? [])
  .map((finding) => ({ ...finding, reported: finding.affected.length, affected: finding.affected.filter((item) => selects(item, finding.kind)) }))
  .filter((finding) => finding.affected.length > 0);

// These findings about a topic also apply to its groups and queues.
const stopsReaders = ['partition_offline', 'transaction_blocking'];

// The beginnings of the kinds of findings that can impair each subject.
const kindsAbout = {
  group: ['group_', ...stopsReaders], queue: ['queue_', 'dead_letters_', ...stopsReaders], mirror: ['mirror_', 'partition_offline'],
  topic: ['tiering', 'mirror_', 'unfinished_restore', ...stopsReaders], node: ['node_', 'disk_', 'certificate'],
};

/** @typedef {'group' | 'queue' | 'mirror' | 'topic' | 'node'} Subject */

/**
 * incompleteFindings returns the findings that may concern an object without naming it, because they list only some of their cases.
 * @param {Subject} subject
 */
export const incompleteFindings = (subject) => findings((_, kind) => kindsAbout[subject].some((prefix) => kind.startsWith(prefix)))
  .filter(({ count, reported }) => count > reported);

/**
 * toneOf is the tone of an object's normal state. It is good only if the health check is known to have no finding about the object.
 * @param {Subject} subject
 * @param {object[]} found the findings that name the object
 * @returns {'good' | 'plain'}
 */
export function toneOf(subject, found) {
  const report = health();
  return report && !report.error && found.length === 0 && incompleteFindings(subject).length === 0 ? 'good' : 'plain';
}

// A list of topics has columns or badges for these.
const shownInList = ['under_replicated', 'one_replica', 'two_replicas', 'mirror_stopped'];

// A topic is one of the live data, or undefined.
const inTopic = (item, topic) => Boolean(item.topic) && item.topic === topic?.kafka_name;
const aboutReader = (key) => (topic, name) => findings((item, kind) => inTopic(item, topic) && (item[key] === name || stopsReaders.includes(kind)));

// The findings of a paused mirror and of two replicas stand for several topics, and name none.
function coversTopic(item, kind, topic) {
  if (item.topic) return inTopic(item, topic) && !(item.group || item.iggy_group || item.queue);
  if (item.mirror) return item.mirror === topic.mirror?.name && topic.mirror.state !== 'promoted';
  return kind === 'two_replicas' && topic.policy?.replication_factor === 2;
}

export const aboutTopic = (topic) => findings((item, kind) => coversTopic(item, kind, topic));
export const aboutListedTopic = (topic) => findings((item, kind) => !shownInList.includes(kind) && coversTopic(item, kind, topic));
export const aboutMirror = (mirrorName, topicNames) => findings((item, kind) => (
  item.mirror === mirrorName || (kind === 'partition_offline' && topicNames.includes(item.topic))));
export const aboutQueue = aboutReader('queue');
export const aboutKafkaGroup = (group) => findings((item, kind) => (
  item.group === group.name || (stopsReaders.includes(kind) && group.topics.includes(item.topic))));

// aboutUnavailableGroup adds the possible causes for a Kafka group whose coordinator does not answer. An offline coordinator has no topic.
export const aboutUnavailableGroup = (groupName) => findings((item, kind) => (
  item.group === groupName || ['no_controller', 'node_down'].includes(kind) || (kind === 'partition_offline' && !item.topic)));

// aboutConsumer takes an entry of a topic's consumers.
export function aboutConsumer(topic, { kind, name }) {
  if (kind === 'kafka_group') return aboutKafkaGroup({ name, topics: [topic?.kafka_name] });
  return aboutReader('iggy_group')(topic, kind === 'consumer' ? null : name);
}

// A finding about a partition does not name its nodes, so an unreachable node gets those of the whole cluster.
export const aboutNode = (node) => findings((item, kind) => (
  item.node === node.name || (!node.reachable && ['partition_offline', 'under_replicated'].includes(kind))));
