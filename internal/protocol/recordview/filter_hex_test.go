package recordview

import "testing"

func TestKeyFilterMatchesWhatIsShown(t *testing.T) {
	for _, c := range []struct {
		key    string
		format Format
		input  string
		want   bool
	}{
		{"0x5290", Text, "0x5290", true}, {"hex: 0a", Text, "hex: 0a", true}, {"\xfe\x00", Bytes, "fe 00", true},
		{"\xfe\x00", Bytes, "0xFE00", true}, {"A", Text, "hex: 41", true}, {"A", Text, "41", false}, {"", Bytes, "x", false},
	} {
		f := Filter{AlsoHex: true}
		if err := f.AddKey(c.input); err != nil {
			t.Fatal(err)
		}
		if got := f.Match(&Record{KeyField: Field{Data: []byte(c.key), Format: c.format}}); got != c.want {
			t.Errorf("%q on the key %q: %v", c.input, c.key, got)
		}
	}
}
