// One HTTP exchange with a node. It tells a slow node or link from an unreachable one.

const probeTime = 2000; // milliseconds
const maxTime = 60000; // of a request to a node that is alive

const heard = new Map(); // by host: when a part of a successful response last arrived

// Slow means that a node is alive, but did not complete its response in time.
export class Slow extends Error {}

async function readText(response, host) {
  const decoder = new TextDecoder();
  const reader = response.body?.getReader();
  let text = '';
  for (let part = await reader?.read(); part?.value; part = await reader.read()) {
    if (response.ok) heard.set(host, performance.now());
    text += decoder.decode(part.value, { stream: true });
  }
  return text + decoder.decode();
}

async function isServing(node, within) {
  if (performance.now() - heard.get(node.host) < within) return true;
  return fetch(new URL('servingz', node), { signal: AbortSignal.timeout(probeTime) }).then((response) => response.ok, () => false);
}

// transfer returns a response with its text. After each period of patience, in milliseconds, it gives up unless the node is serving.
export async function transfer(node, path, request, patience) {
  const controller = new AbortController();
  const deadline = setTimeout(() => controller.abort(new Slow('the node or the network is too slow: the response took over a minute')),
    Math.max(maxTime, patience));
  const watchdog = setInterval(async () => {
    if (!await isServing(node, patience / 2)) controller.abort();
  }, patience);
  try {
    const response = await fetch(new URL(path, node), { ...request, signal: controller.signal });
    return { response, text: await readText(response, node.host) };
  } catch (error) {
    throw controller.signal.reason ?? error;
  } finally {
    clearTimeout(deadline);
    clearInterval(watchdog);
  }
}
