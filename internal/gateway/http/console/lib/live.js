// Live metrics of the cluster. They are polled while the page is visible; the node's history covers the time before that.

import * as api from './api.js';
import { sum } from './format.js';
import { Slow } from './transfer.js';

const every = 2000; // milliseconds
const slowPoll = 6000; // duration from which the user is told
export const span = 15 * 60000; // of the history

const initial = () => ({
  node: null, nodes: [], nodesError: null, streams: null, streamsError: null, now: null, history: [], events: [], silent: false,
  moves: [], underReplicated: 0, slow: false, health: { report: null, due: 0, running: false, cluster: null },
});

// live is the latest data. In a point of the history, null means unknown, and undefined that the value was not measured.
export const live = initial();

const watchers = new Set();
let bounds = [];
let counters = null; // of the nodes at the last poll
let lengths = new Map(); // of the topics at the last poll
let polled = 0; // time of the last successful poll
let missed = false; // the node's history is needed for a period without polls
let session = 0; // counts logouts, so that a late response is not shown to the next user
let timer = 0;
let running = null; // the poll in progress

// watch calls f after each poll and health check, until the returned function is called.
export function watch(f) {
  watchers.add(f);
  return () => watchers.delete(f);
}

export function notify() {
  for (const f of [...watchers]) f();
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
    notify();
  });
  await running;
}

async function fetchActivity() {
  api.comeHome();
  const mine = session;
  const attempt = (promise) => promise.then((value) => ({ value }), (error) => ({ error }));
  missed ||= Date.now() - polled > 5 * every + topics().length; // the page is new, or was hidden or offline
  const asked = Date.now(); // rates use it, because the time of the transfer varies
  let slow = false;
  const overdue = setTimeout(() => {
    if (mine !== session) return;
    live.slow = slow = true;
    notify();
  }, slowPoll);
  const [nodes, streams, history, placement] = await Promise.all([
    attempt(api.get('activity/nodes')), attempt(api.get('activity/streams?include=pin&policy=true')), missed ? attempt(fetchHistory()) : {},
    attempt(api.get('cluster/placement')), attempt(api.refresh()),
  ]);
  clearTimeout(overdue);
  if (mine !== session) return;
  live.slow = slow;
  if (nodes.error instanceof Slow || streams.error instanceof Slow) {
    Object.assign(live, { silent: false, now: { time: Date.now(), ...unknownTraffic, lag: null } });
    return;
  }
  const silent = nodes.error instanceof api.Silence || streams.error instanceof api.Silence;
  if (silent !== live.silent) logEvent(silent ? 'No node is reachable.' : 'Connection restored.', silent);
  Object.assign(live, { silent, nodesError: nodes.error ?? null, streamsError: streams.error ?? null });
  const time = Date.now();
  if (silent) {
    live.now = { time, ...unknownTraffic, lag: null };
    return;
  }
  const before = nodeNames();
  if (nodes.value) updateNodes(nodes.value, placement.value, asked);
  else live.nodes = [];
  Object.assign(live, { moves: placement.value?.moves ?? [], underReplicated: placement.value?.under_replicated ?? 0 });
  const reshaped = before !== '' && live.nodes.length > 0 && before !== nodeNames();
  if (reshaped) api.resume().catch(() => {}); // the next poll finds out if the session has ended
  if (streams.value) updateStreams(streams.value, asked);
  if (history.value) mergeHistory(history.value);
  if (history.value || history.error?.code === 'feature_unavailable') missed = false;
  record(time);
  polled = time;
}

const nodeNames = () => live.nodes.map((node) => node.name).join('\n');

function updateNodes(response, placement, time) {
  const before = new Map(live.nodes.map((node) => [node.name, node]));
  for (const node of response.nodes) {
    const old = before.get(node.name);
    node.placement = placement?.nodes.find((one) => one.name === node.name) ?? old?.placement;
  }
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
    received_bytes: perSecond('received_bytes'), delivered_bytes: perSecond('delivered_bytes'),
    cpu: perSecond('cpu_time') / 1e6, sends: now.sends.map((n, i) => n - (since?.sends[i] ?? 0)),
  };
}

function updateStreams(streams, time) {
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
      lengths.set(topic.key, { appended, time });
    }
  }
  live.streams = streams;
}

export const topics = () => (live.streams ?? []).flatMap((stream) => stream.topics);
export const findTopic = (stream, id) => live.streams?.find((one) => one.id === stream)?.topics.find((one) => one.id === id);
export const kafkaPins = () => new Map(topics().map((topic) => [topic.kafka_name, topic.kafka_pin]));
export const mayReadServers = () => (live.nodesError ? live.nodesError.status !== 403 : live.nodes.length > 0);
export const findNode = (name) => live.nodes.find((node) => node.name === name);

export const nodeName = (index) => live.nodes[index]?.name ?? `node ${index}`;

const unknownTraffic = { received: null, delivered: null, received_bytes: null, delivered_bytes: null, p50: null, p99: null };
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
  const totals = ['received', 'delivered', 'received_bytes', 'delivered_bytes'].map((key) => [key, total((node) => node[key])]);
  return { ...Object.fromEntries(totals), ...latency(sends, bounds), measured: true };
}

function record(time) {
  const readable = topics().filter((topic) => topic.figures);
  const hidden = live.streamsError || (readable.length === 0 && (topics().length > 0 || live.nodesError));
  live.now = { time, ...traffic(readable), lag: hidden ? null : sum(readable.map((topic) => topic.lag)) };
  live.history = [...live.history.filter((point) => point.time > time - span), live.now];
}

// fetchHistory notes when the response arrived, because the other requests of a poll may take longer.
const fetchHistory = () => api.get('activity/history').then((history) => ({ ...history, arrived: Date.now() }));

// mergeHistory adds the node's samples for the periods in which this page did not poll. They are dated by age, since clocks may differ.
function mergeHistory({ interval, send_bounds: limits, traffic: samples, lag, arrived }) {
  const point = ({ age }, values) => ({ time: arrived - age / 1000, ...values });
  const measured = ({ sends, ...totals }) => ({ ...totals, ...latency(sends, limits), measured: true });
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
