package textfile

import (
	"strings"
	"testing"
	"testing/iotest"
)

func TestEncodings(t *testing.T) {
	const bom = "\uFEFF"
	for raw, want := range map[string]string{
		"": "", "a": "a", "\xEF\xBB": "\xEF\xBB", "\xFF": "\xFF", "\xFFbinary": "\xFFbinary", bom: "", bom + "a" + bom: "a" + bom,
		"\uFFFD": "\uFFFD", bom + "caf\xE9": "caf\xE9", "pem\n\x00": "pem\n\x00",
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
