package kafka

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// encodeRequest returns a request without its length.
func encodeRequest(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 7)[lengthSize:]
}

func TestFlexibleVersionsAreThoseOfKmsg(t *testing.T) {
	for _, a := range newAPITable() {
		for version := a.min; version <= a.max; version++ {
			if got := a.isFlexible(version); got != a.newRequest(version).IsFlexible() {
				t.Errorf("%s %d: flexible = %v", a.key.Name(), version, got)
			}
		}
	}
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

// TestStringsAreLimitedInEveryRequest lengthens each string of each flexible request in turn. Only there can one exceed the limit.
func TestStringsAreLimitedInEveryRequest(t *testing.T) {
	compact := func(size int) []byte {
		return append(binary.AppendUvarint(nil, uint64(size+1)), bytes.Repeat([]byte("x"), size)...)
	}
	filled, longest, tooLong := compact(1), compact(math.MaxInt16), compact(math.MaxInt16+1)
	tested := 0
	for _, a := range newAPITable() {
		for version := a.min; version <= a.max; version++ {
			req := a.key.Request()
			fill(reflect.ValueOf(req).Elem(), "", "ClusterID") // its tag would need another size too
			req.SetVersion(version)
			request := encodeRequest(req)
			for at := range request {
				if !req.IsFlexible() || !bytes.HasPrefix(request[at:], filled) {
					continue
				}
				tested++
				_, err := decode(slices.Concat(request[:at], longest, request[at+len(filled):]))
				if err != nil {
					t.Errorf("%s version %d, longest string at byte %d: %v", a.key.Name(), version, at, err)
				}
				_, err = decode(slices.Concat(request[:at], tooLong, request[at+len(filled):]))
				if !errors.Is(err, errRefused) {
					t.Errorf("%s version %d, too long a string at byte %d: %v", a.key.Name(), version, at, err)
				}
			}
		}
	}
	if tested == 0 {
		t.Error("no string was found")
	}
}

func TestResponseWithTooLongAStringClosesTheConnection(t *testing.T) {
	for _, version := range []int16{0, 5} {
		resp := &kmsg.ListGroupsResponse{Version: version, Groups: []kmsg.ListGroupsResponseGroup{{Group: strings.Repeat("x", math.MaxInt16+1)}}}
		c := &conn{g: &Gateway{cfg: Config{Memory: memory.New(1<<30, 1, 0)}}, closing: t.Context()}
		err := c.respond(&exchange{finish: completed(resp, nil)}, false)
		if !errors.Is(err, errRefused) {
			t.Errorf("version %d: %v", version, err)
		}
	}
}
