package server

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// fetcher builds the waiting reads of protocol 0.12 by hand. They read topic 0 of stream 0 as consumer 1, from its committed offset.
type fetcher struct {
	*leasedSession

	incarnation uint64
}

const (
	fetchAddress = "\x01" + "\x01\x04\x01\x00\x00\x00" + "\x01\x04\x00\x00\x00\x00" + "\x01\x04\x00\x00\x00\x00" // consumer, stream, topic
	fromNext     = "\x05\x00\x00\x00\x00\x00\x00\x00\x00"
)

func newFetcher(t *testing.T, node *fleetNode) *fetcher {
	_, topic := node.Machine.Catalog().Topic(wire.ID(0), wire.ID(0))
	return &fetcher{newLeasedSession(t), topic.Partitions[0].Created}
}

func packFields(fields ...any) (b []byte) {
	for _, f := range fields {
		if s, ok := f.(string); ok {
			f = []byte(s)
		}
		b, _ = binary.Append(b, binary.LittleEndian, f)
	}
	return b
}

// pollFrame is a deferred poll of partition 0 that waits for a minute.
func (f *fetcher) pollFrame(commit bool) []byte {
	frame := f.frame(wire.OpNonReplicated, 106, packFields(fetchAddress, true, uint32(0), fromNext, uint32(10), commit,
		uint64(60e6), uint32(1), uint32(1<<20), uint64(70e6)))
	binary.LittleEndian.PutUint64(frame[200:], f.incarnation)
	return frame
}

// fetchFrame is a committing fetch that waits for a minute.
func (f *fetcher) fetchFrame(minCount uint32, partitions ...uint32) []byte {
	body := packFields(fetchAddress, uint64(60e6), uint64(70e6), minCount, uint32(10), uint32(1<<20), true, uint32(len(partitions)))
	for _, id := range partitions {
		body = append(body, packFields(id, fromNext, uint32(1<<20), f.incarnation, uint64(0))...)
	}
	return f.frame(wire.OpNonReplicated, 109, body)
}

func payloadsOf(records []byte) string {
	var texts []string
	for m := range (&wire.PolledMessages{Records: records}).Messages() {
		texts = append(texts, string(m.Payload))
	}
	return strings.Join(texts, ",")
}

// sectionsOf describes each section as partition:payloads→next or partition!status.
func sectionsOf(a answer) string {
	if a.code() != 0 {
		return fmt.Sprintf("!%d", a.code())
	}
	le, n := binary.LittleEndian, int(binary.LittleEndian.Uint32(a.body))
	var sections []string
	records := a.body[4+56*n:]
	for s := range slices.Chunk(a.body[4:4+56*n], 56) {
		if size, status := le.Uint32(s[52:]), le.Uint32(s[4:]); status != 0 {
			sections = append(sections, fmt.Sprintf("%d!%d", le.Uint32(s), status))
		} else {
			sections = append(sections, fmt.Sprintf("%d:%s→%d", le.Uint32(s), payloadsOf(records[:size]), le.Uint64(s[44:])))
			records = records[size:]
		}
	}
	return strings.Join(sections, " ")
}

func awaitParked(t *testing.T, node *fleetNode, n int) {
	t.Helper()
	eventually(t, func() bool { return node.Broker.Metrics().Parked == n })
}
