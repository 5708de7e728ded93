package wire

import (
	"bytes"
	"reflect"
	"testing"
)

func TestTrailingFlags(t *testing.T) {
	for _, c := range []struct{ plain, flagged, decoded Request }{
		{&GetLags{Stream: ID(1), Topic: ID(2)}, &GetLags{Stream: ID(1), Topic: ID(2), External: true}, new(GetLags)},
		{&ExportMessages{Offset: 4}, &ExportMessages{Offset: 4, Packed: true}, new(ExportMessages)},
	} {
		body := append(c.plain.Append(nil), 1)
		if got := c.flagged.Append(nil); !bytes.Equal(got, body) {
			t.Errorf("%T: %x, want %x", c.flagged, got, body)
		}
		if err := c.decoded.Decode(body); err != nil || !reflect.DeepEqual(c.decoded, c.flagged) {
			t.Errorf("decoded %+v: %v", c.decoded, err)
		}
	}
}
