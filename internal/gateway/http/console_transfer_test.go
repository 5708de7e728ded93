package http_test

import "testing"

// The console waits for a slow node or link, and gives up on a silent one. The script runs on mocked timers.
func TestConsoleTellsSlowFromUnreachable(t *testing.T) {
	runConsoleScript(t, `
		import assert from 'node:assert/strict';
		import { Slow, transfer } from './lib/transfer.js';
		let now = 0;
		const timers = new Set();
		const schedule = (repeats) => (call, ms) => [...timers.add({ call, at: now + ms, period: repeats ? ms : Infinity })].at(-1);
		const clear = (timer) => timers.delete(timer);
		Object.assign(globalThis, { setTimeout: schedule(false), setInterval: schedule(true), clearTimeout: clear, clearInterval: clear });
		performance.now = () => now;

		// outcome lets the two bytes of "é" arrive at the given seconds.
		async function outcome(serving, ...arrivals) {
			let body, result;
			globalThis.fetch = async (url, { signal }) => {
				if (url.pathname === '/servingz') return { ok: serving };
				signal.onabort = () => body.error(new Error('aborted'));
				return { ok: true, body: new ReadableStream({ start(controller) { body = controller; } }) };
			};
			transfer(new URL('http://node-' + now + '.invalid/'), 'list', {}, 5000)
				.then(({ text }) => { result = text; }, (error) => { result = error instanceof Slow ? 'slow' : 'unreachable'; });
			for (let second = 1; second <= 100; second++) {
				now += 1000;
				if (arrivals.includes(second)) body.enqueue(Uint8Array.of([0xc3, 0xa9][arrivals.indexOf(second)]));
				if (second === arrivals[1]) body.close();
				for (const timer of timers) if (timer.at <= now) { timer.at += timer.period; timer.call(); }
				await new Promise(setImmediate);
				if (result) return result + ' after ' + second;
			}
		}
		assert.equal(await outcome(false, 4, 9), 'é after 9');
		assert.equal(await outcome(true, 20, 21), 'é after 21');
		assert.equal(await outcome(false), 'unreachable after 5');
		assert.equal(await outcome(false, 4), 'unreachable after 10');
		assert.equal(await outcome(true), 'slow after 60');
		assert.equal(timers.size, 0);`)
}
