package kafka

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// encodeRequest returns a request without its length.
func encodeRequest(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 7)[lengthSize:]
}

func produceWith(version int16, partitions int) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Version = version
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: make([]kmsg.ProduceRequestTopicPartition, partitions)}}
	req.Topics[0].Partitions[0].Records = []byte("records")
	req.Topics[0].UnknownTags.Set(9, []byte("tag"))
	return req
}

// decode runs the decoders in the order of a connection.
func decode(request []byte) (kmsg.Request, error) {
	if len(request) < 2 {
		return nil, errRefused
	}
	a, err := newAPITable().find(int16(be.Uint16(request)))
	if err != nil {
		return nil, err
	}
	h, payload, err := decodeHeader(a, request)
	if err == nil {
		_, err = a.decodedSize(h.version, payload)
	}
	if err != nil || h.version > a.max {
		return nil, err
	}
	return decodeRequest(a, h.version, payload)
}

func TestTableIsSortedAndKnownToTheCodec(t *testing.T) {
	table := newAPITable()
	for i, a := range table {
		if i > 0 && a.key <= table[i-1].key || a.max > a.key.Request().MaxVersion() {
			t.Errorf("row %d (%s)", i, a.key.Name())
		}
	}
}

func TestProduceEntriesAreCountedBeforeDecoding(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	for _, version := range []int16{0, 3, 8, 9, 12, 13} {
		request := encodeRequest(produceWith(version, 3))
		if _, err := decode(request); err != nil {
			t.Errorf("version %d: %v", version, err)
		}
		for n := range len(request) {
			if _, err := decode(request[:n]); !errors.Is(err, errRefused) {
				t.Errorf("version %d, cut to %d bytes: %v", version, n, err)
			}
		}
		if _, err := decode(encodeRequest(produceWith(version, maxProduceEntries))); !errors.Is(err, errRefused) {
			t.Errorf("version %d with too many partitions: %v", version, err)
		}
	}
}

func FuzzDecodeRequest(f *testing.F) {
	for _, a := range newAPITable() {
		f.Add(encodeRequest(a.newRequest(a.min)))
		f.Add(encodeRequest(a.newRequest(a.max)))
	}
	f.Add(encodeRequest(produceWith(9, 2)))
	f.Fuzz(func(t *testing.T, request []byte) {
		if _, err := decode(slices.Clip(request)); err != nil && !errors.Is(err, errRefused) {
			t.Errorf("unexpected error: %v", err)
		}
	})
}
