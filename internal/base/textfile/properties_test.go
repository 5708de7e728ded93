package textfile

import (
	"slices"
	"testing"
)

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
