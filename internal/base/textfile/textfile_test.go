package textfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestEncodings(t *testing.T) {
	for raw, want := range map[string]string{
		"": "", "a": "a", "\xEF\xBB": "\xEF\xBB", "\xFF": "\xFF", "\xFFbinary": "\xFFbinary", BOM: "", BOM + "a" + BOM: "a" + BOM,
		"\xFF\xFEa\x00\xE9\x00\x3D\xD8\x00\xDE\n\x00": "aé😀\n",
		"\xFE\xFF\x00a\x00\xE9\xD8\x3D\xDE\x00\x00\n": "aé😀\n",
	} {
		if got, err := Decode([]byte(raw)); err != nil || string(got) != want {
			t.Errorf("Decode(%q) = %q, %v", raw, got, err)
		}
		if err := iotest.TestReader(NewReader(iotest.OneByteReader(strings.NewReader(raw))), []byte(want)); err != nil {
			t.Errorf("stream %q: %v", raw, err)
		}
	}
	for _, raw := range []string{"a\x00b\x00", "\xFF\xFEa", "\xFF\xFE\x3D\xD8", "\xFF\xFE\x3D\xD8a\x00", "\xFF\xFE\x00\x00a\x00\x00\x00"} {
		if got, err := Decode([]byte(raw)); err == nil || !strings.Contains(err.Error(), "UTF-16") {
			t.Errorf("Decode(%q) = %q, %v", raw, got, err)
		}
	}
}

// A short line from a terminal or a slow pipe must not wait for the next one.
func TestReaderDoesNotReadAhead(t *testing.T) {
	for _, raw := range []string{"\n", BOM + "\n", "\xFF\xFE\n\x00"} {
		r := NewReader(io.MultiReader(strings.NewReader(raw), iotest.ErrReader(errors.New("read too far")))).(*reader)
		if n, err := r.Read(make([]byte, 16)); n != 1 || err != nil || r.err != nil {
			t.Errorf("%q: %d, %v, %v", raw, n, err, r.err)
		}
	}
}

func TestStray(t *testing.T) {
	for value, want := range map[string]string{
		"": "", "a b": "", "a\n": "ends with a newline", "a\r": "ends with a carriage return", BOM + "a": "begins with a byte order mark",
	} {
		if got := Stray(value); got != want {
			t.Errorf("Stray(%q) = %q", value, got)
		}
	}
}
