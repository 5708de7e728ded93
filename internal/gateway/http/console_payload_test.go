package http_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// The console's JSON view shows all of a payload and stays linear in it, however deep its nesting or long its strings. Its views
// as numbers are exact.
func TestConsoleFormatsJSON(t *testing.T) {
	runConsoleScript(t, `
		import assert from 'node:assert/strict';
		import { spans } from './widgets/highlight.js';
		import { numberFormats } from './lib/numbers.js';
		import { asJSON } from './lib/payload.js';
		for (const [format, hex, text] of [['long', '8000000000000000', '-9223372036854775808'], ['integer', 'fffffffe', '-2'],
			['short', '0100', '256'], ['float', '3dcccccd', '0.1'], ['double', '8000000000000000', '-0'], ['float', '7f800000', 'Infinity']]) {
			assert.equal(numberFormats.get(format).read(Buffer.from(hex, 'hex')), text);
			assert.equal(Buffer.from(numberFormats.get(format).write(text)).toString('hex'), hex);
		}
		for (const text of ['', '32768', '1.5', 'hex: 00']) assert.equal(numberFormats.get('short').write(text), null);
		const kinds = (json) => [...spans(json)].filter(([kind]) => kind).map((span) => span.join(' '));
		assert.deepEqual(kinds('{"a" : 18446744073709551615, "<b>": ["1: true", -1.50e+400, null]}'),
			['key "a"', 'number 18446744073709551615', 'key "<b>"', 'string "1: true"', 'number -1.50e+400', 'literal null']);
		const escaped = JSON.stringify({ 'k"': ['\\', '":', false] });
		for (let end = 0; end <= escaped.length; end++) { // previews are truncated anywhere
			assert.equal([...spans(escaped.slice(0, end))].map(([, text]) => text).join(''), escaped.slice(0, end));
		}
		assert.equal(kinds(JSON.stringify(['"'.repeat(2 ** 17)])).length, 1);
		const value = { 'a "b': ['c\\', '{[,:', {}, [], null, 1.5], '': { d: true } };
		assert.equal(asJSON(JSON.stringify(value)), JSON.stringify(value, null, 2));
		assert.equal(asJSON('[18446744073709551615]'), '[\n  18446744073709551615\n]');
		const payloads = { nested: '['.repeat(10000) + ']'.repeat(10000), 'long string': JSON.stringify(['x'.repeat(12e6)]) };
		for (const [name, payload] of Object.entries(payloads)) {
			const shown = asJSON(payload);
			assert.ok(shown.length <= 40 * payload.length, name + ': ' + payload.length + ' bytes become ' + shown.length);
			assert.ok(shown.replace(/\s/g, '') === payload, name + ': the content differs');
		}`)
}

// runConsoleScript runs a module in Node.js, beside the console's files.
func runConsoleScript(t *testing.T, script string) {
	t.Helper()
	testrace.SkipSequential(t)
	t.Parallel()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("node is not on the path")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("console")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), node, "--input-type=module", "-e", script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
