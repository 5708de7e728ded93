// Live metrics of the cluster. They are polled while the page is visible; the node's history covers the time before that.

import * as api from './api.js';
import { plural, sum } from './format.js';

const every = 2000; // milliseconds
export const span = 15 * 60000; // of the history

const initial = () => ({
  node: null, nodes: [], nodesError: null, streams: null, streamsError: null, now: null, history: [], events: [], silent: false,
  moves: [], underReplicated: 0,
});

// live is the latest data. In a point of the history, null means unknown, and undefined that the value was not measured.
export const live = initial();

const watchers = new Set();
let bounds = [];
let counters = null; // of the nodes at the last poll
let lengths = new Map(); // of the topics at the last poll
let polled = 0; // time of the last successful poll
let session = 0; // counts logouts, so that a late response is not shown to the next user
let timer = 0;
let running = null; // the poll in progress

// watch calls f after each poll, until the returned function is called.
export function watch(f) {
  watchers.add(f);
  return () => watchers.delete(f);
}

export function start() {
  document.addEventListener('visibilitychange', poll);
  return poll();
}

export function stop() {
  document.removeEventListener('visibilitychange', poll);
  clearTimeout(timer);
  Object.assign(live, initial());
  counters = null;
  lengths = new Map();
  polled = 0;
  session++;
}

// poll refreshes the data now, and periodically from then on.
export async function poll() {
  clearTimeout(timer);
  if (document.hidden || !api.user()) return;
  await running; // it started before the caller's change
  const first = polled === 0;
  running ??= fetchActivity().finally(() => {
    running = null;
    clearTimeout(timer);
    const pause = every + topics().length; // keeps the load on the node constant as topics are added
    if (api.user()) timer = setTimeout(poll, first ? every / 2 : pause);
    for (const f of [...watchers]) f();
  });
  await running;
}

async function fetchActivity() {
  api.comeHome();
  const mine = session;
  const attempt = (promise) => promise.then((value) => ({ value }), (error) => ({ error }));
  const missed = Date.now() - polled > 5 * every + topics().length; // the page is new, or was hidden or offline
  const [nodes, streams, history, placement] = await Promise.all([
    attempt(api.get('activity/nodes')), attempt(api.get('activity/streams?include=pin')), missed ? attempt(api.get('activity/history')) : {},
    attempt(api.get('cluster/placement')), attempt(api.refresh()),
  ]);
  if (mine !== session) return;
  const silent = nodes.error instanceof api.Silence || streams.error instanceof api.Silence;
  if (silent !== live.silent) logEvent(silent ? 'No node is reachable.' : 'Connection restored.', silent);
  Object.assign(live, { silent, nodesError: nodes.error ?? null, streamsError: streams.error ?? null });
  const time = Date.now();
  if (silent) {
    live.now = { time, ...unknownTraffic, lag: null };
    return;
  }
  const before = nodeNames();
  if (nodes.value) updateNodes(nodes.value, placement.value, time);
  else live.nodes = [];
  Object.assign(live, { moves: placement.value?.moves ?? [], underReplicated: placement.value?.under_replicated ?? 0 });
  const reshaped = before !== '' && live.nodes.length > 0 && before !== nodeNames();
  if (reshaped) api.resume().catch(() => {}); // the next poll finds out if the session has ended
  if (streams.value) updateStreams(streams.value, time, reshaped);
  if (history.value) mergeHistory(history.value, time);
  record(time);
  polled = time;
}

const nodeNames = () => live.nodes.map((node) => node.name).join('\n');

function updateNodes(response, placement, time) {
  const before = new Map(live.nodes.map((node) => [node.name, node]));
  for (const node of response.nodes) {
    const old = before.get(node.name);
    node.placement = placement?.nodes.find((one) => one.name === node.name) ?? old?.placement;
    if (!old && before.size > 0) logEvent(`${node.name} joined the cluster.`);
    if (!old) continue;
    if (old.placement?.state === 'active' && node.placement?.state === 'draining') logEvent(`${node.name} is draining.`);
    if (old.reachable && !node.reachable) logEvent(`${node.name} is unreachable.`, true);
    else if (node.reachable && (!old.reachable || old.start_counter < node.start_counter)) logEvent(`${node.name} is back online.`);
    if (old.role !== 'leader' && node.role === 'leader') logEvent(`${node.name} was elected controller.`);
  }
  for (const name of before.keys()) if (!response.nodes.some((node) => node.name === name)) logEvent(`${name} left the cluster.`);
  bounds = response.send_bounds;
  live.node = response.node;
  for (const node of response.nodes) node.rates = counters ? rates(counters.of.get(node.name), node.figures, time - counters.time) : undefined;
  counters = { time, of: new Map(response.nodes.map((node) => [node.name, node.figures])) };
  live.nodes = response.nodes;
}

// rates returns a node's rates per second since the last poll, or null if they are unknown.
function rates(old, now, ms) {
  if (!old || !now || !(ms > 0)) return null;
  const since = now.sends.at(-1) < old.sends.at(-1) || now.cpu_time < old.cpu_time ? null : old; // a restart resets the counters
  const perSecond = (key) => ((now[key] - (since?.[key] ?? 0)) * 1000) / ms;
  return {
    received: perSecond('received_messages'), delivered: perSecond('delivered_messages'),
    cpu: perSecond('cpu_time') / 1e6, sends: now.sends.map((n, i) => n - (since?.sends[i] ?? 0)),
  };
}

// Primaries are positions in the node list, so they cannot be compared with the last poll if that list has changed (reshaped).
function updateStreams(streams, time, reshaped) {
  const moved = new Map();
  const before = lengths;
  lengths = new Map();
  for (const stream of streams) {
    for (const topic of stream.topics) {
      topic.stream = stream;
      topic.key = `${stream.id}/${topic.id}`;
      topic.stats = topic.primaries.includes(-1) ? null : topic.figures; // the totals may omit a partition that has no primary
      if (topic.figures?.lag_unknown) topic.lag = null; // a coordinator of Kafka groups is unreachable
      else topic.lag = topic.figures?.groups.length === 0 ? 0 : topic.stats && sum(topic.stats.groups.map((group) => group.behind));
      const old = before.get(topic.key);
      const appended = topic.stats?.appended ?? null;
      if (appended === null || old?.appended === null) topic.rate = null;
      else if (old) topic.rate = (Math.max(0, appended - old.appended) * 1000) / (time - old.time);
      topic.primaries.forEach((node, partition) => {
        const from = reshaped ? node : old?.primaries[partition] ?? node;
        if (from !== node) moved.set(`${from} ${node}`, (moved.get(`${from} ${node}`) ?? 0) + 1);
      });
      lengths.set(topic.key, { appended, time, primaries: topic.primaries });
    }
  }
  live.streams = streams;
  for (const [move, count] of moved) {
    const [from, to] = move.split(' ').map(nodeName);
    const what = plural(count, 'leader');
    if (move.endsWith('-1')) logEvent(`${what} lost on ${from}.`, true);
    else if (move.startsWith('-1')) logEvent(`${what} elected on ${to}.`);
    else logEvent(`${what} moved from ${from} to ${to}.`);
  }
}

export const topics = () => (live.streams ?? []).flatMap((stream) => stream.topics);
export const findTopic = (stream, id) => live.streams?.find((one) => one.id === stream)?.topics.find((one) => one.id === id);
export const kafkaPins = () => new Map(topics().map((topic) => [topic.kafka_name, topic.kafka_pin]));
export const findNode = (name) => live.nodes.find((node) => node.name === name);

// nodeLabel is the number in a node's name if all names end in different numbers, so that it stays the same when other nodes leave.
export function nodeLabel(index) {
  const numbers = live.nodes.map((node) => /\d{1,3}$/.exec(node.name)?.[0]);
  return (!numbers.includes(undefined) && new Set(numbers).size === numbers.length && numbers[index]) || String(index);
}

export const nodeName = (index) => live.nodes[index]?.name ?? `node ${index}`;

const unknownTraffic = { received: null, delivered: null, p50: null, p99: null };
const latency = (sends, limits) => ({ p50: quantile(sends, limits, 0.5), p99: quantile(sends, limits, 0.99) });

// traffic adds up the rates of the reachable nodes. Without the permission to read servers, only the topics' rates are available.
function traffic(readable) {
  if (live.nodesError) {
    const received = readable.map((topic) => topic.rate);
    return { ...unknownTraffic, received: received.length === 0 ? null : received.includes(undefined) ? undefined : sum(received) };
  }
  const all = live.nodes.filter((node) => node.reachable).map((node) => node.rates);
  if (all.includes(undefined)) return {};
  if (all.includes(null) || 2 * all.length <= live.nodes.length) return unknownTraffic; // the majority may be serving clients
  const total = (of) => sum(all.map(of));
  const sends = [...bounds, Infinity].map((_, i) => total((node) => node.sends[i]));
  return { received: total((node) => node.received), delivered: total((node) => node.delivered), ...latency(sends, bounds), measured: true };
}

function record(time) {
  const readable = topics().filter((topic) => topic.figures);
  const hidden = live.streamsError || (readable.length === 0 && (topics().length > 0 || live.nodesError));
  live.now = { time, ...traffic(readable), lag: hidden ? null : sum(readable.map((topic) => topic.lag)) };
  live.history = [...live.history.filter((point) => point.time > time - span), live.now];
}

// mergeHistory adds the node's samples for the periods in which this page did not poll. They are dated by age, since clocks may differ.
function mergeHistory({ interval, send_bounds: limits, traffic: samples, lag }, now) {
  const point = ({ age }, values) => ({ time: now - age / 1000, ...values });
  const measured = ({ received, delivered, sends }) => ({ received, delivered, ...latency(sends, limits), measured: true });
  const points = [
    ...samples.map((sample) => point(sample, sample.rates ? measured(sample.rates) : unknownTraffic)),
    ...lag.map((sample) => point(sample, { lag: sample.messages })),
  ];
  const missing = points.filter(({ time }) => !live.history.some((own) => Math.abs(own.time - time) < interval / 1000));
  live.history = [...live.history, ...missing].sort((a, b) => a.time - b.time);
}

// quantile interpolates within a bucket of a cumulative histogram. It is null if the histogram is empty.
function quantile(counts, limits, q) {
  const rank = q * counts.at(-1);
  if (!(rank > 0)) return null;
  const bucket = counts.findIndex((n) => n >= rank);
  if (bucket >= limits.length) return limits.at(-1);
  const [low, below] = bucket === 0 ? [0, 0] : [limits[bucket - 1], counts[bucket - 1]];
  return low + ((limits[bucket] - low) * (rank - below)) / (counts[bucket] - below);
}

function logEvent(what, bad = false) {
  live.events = [{ time: Date.now(), what, bad }, ...live.events].slice(0, 50);
}
