package transaction

import (
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/wire"
)

func TestMalformedWriteIsRefused(t *testing.T) {
	header := make([]byte, 28+10+8+4) // user, producer, number, sequence
	id, offset := []byte("\x01\x00\x00\x00t"), append(make([]byte, 1+4+8+8), "\x01\x00\x00\x00g"...)
	valid := slices.Concat(header, []byte{2, 0, 0, 0}, id, offset, offset)
	if q, err := route.Decode(writeCodec, valid); err != nil || q.t.ID != "t" || len(q.w.Offsets) != 2 || q.w.Offsets[1].Name != "g" {
		t.Fatalf("got %+v, %v", q, err)
	}
	malformed := [][]byte{slices.Concat(header, []byte{255, 255, 255, 255}, id, offset), slices.Concat(valid, []byte("not a batch"))}
	for n := range valid {
		malformed = append(malformed, valid[:n])
	}
	for _, body := range malformed {
		if _, err := route.Decode(writeCodec, body); !errors.Is(err, wire.ErrInvalidCommand) {
			t.Errorf("%x: %v", body, err)
		}
	}
}
