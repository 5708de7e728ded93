package textfile

import (
	"slices"
	"strings"
	"testing"
)

func TestExplainTOML(t *testing.T) {
	for line, want := range map[string]string{
		`kafka.address = 127.0.0.1:9092`: `kafka.address = "VALUE"`, `secret = hunter2`: "needs quotes", `size = 64MiB # c`: "needs quotes",
		"zone =\u00a0\"hunter2\"": "no-break space (U+00A0)", `zone = “hunter2”`: "typographic quote “", "\u200bzone = 1": "U+200B",
		`path = "C:\Users\hunter2"`: "single quotes", `enabled = True`: "enabled = true", `zone: hunter2`: "not YAML", `; note`: "begins with #",
		`zone =`: "no value", "zone = \"\xe9\"": "not UTF-8", "a = 1\rb = 2": "carriage return", `join = [a:8090, b:8090]`: "in a list",
		`  { name = "a", ip = 10.0.0.1, replica_id = 0 },`: "in a list",
		"```toml": "code fence",
		// These fail for other reasons, such as a duplicate key.
		`port = 1 # “c”`: "", "zone = \"“a\u00a0\\\\\"": "", `[kafka]`: "", `tls = { enabled = true, n = 1 }`: "",
	} {
		got := ExplainTOML([]byte("first = 1\r\n"+line+"\r\n"), 2)
		if !strings.Contains(got, want) || want == "" && got != "" || strings.Contains(got, "hunter2") {
			t.Errorf("%q: %q, want %q", line, got, want)
		}
	}
	if got := ExplainTOML(nil, 2); got != "" {
		t.Errorf("a line after the end: %q", got)
	}
}

func TestProperties(t *testing.T) {
	got := Properties([]byte("# a=1 \\\n! b\n\n a = 1 \r\nb:x:y\rc  d\nempty\nlong=one \\\r\n   two\\\\\n" +
		"escaped=\\u00e9\\ud83d\\ude00\\t\\=\\uZ"))
	want := []Property{
		{"a", "1", "1"}, {"b", "x:y", "x:y"}, {"c", "d", "d"}, {"empty", "", ""}, {"long", `one two\`, `one two\\`},
		{"escaped", "é😀\t=uZ", `\u00e9\ud83d\ude00\t\=\uZ`},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
