package fleet

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// Fetcher builds the waiting reads of protocol 0.12 by hand. They read topic 0 of stream 0 as consumer 1, from its committed offset.
type Fetcher struct {
	*LeasedSession

	Incarnation uint64
}

const (
	FetchAddress = "\x01" + "\x01\x04\x01\x00\x00\x00" + "\x01\x04\x00\x00\x00\x00" + "\x01\x04\x00\x00\x00\x00" // consumer, stream, topic
	fromNext     = "\x05\x00\x00\x00\x00\x00\x00\x00\x00"
)

func NewFetcher(t *testing.T, node *Node) *Fetcher {
	_, topic := node.Machine.Catalog().Topic(wire.ID(0), wire.ID(0))
	return &Fetcher{NewLeasedSession(t), topic.Partitions[0].Created}
}

func PackFields(fields ...any) (b []byte) {
	for _, f := range fields {
		if s, ok := f.(string); ok {
			f = []byte(s)
		}
		b, _ = binary.Append(b, binary.LittleEndian, f)
	}
	return b
}

// PollFrame is a deferred poll of partition 0 that waits for a minute.
func (f *Fetcher) PollFrame(commit bool) []byte {
	frame := f.Frame(wire.OpNonReplicated, 106, PackFields(FetchAddress, true, uint32(0), fromNext, uint32(10), commit,
		uint64(60e6), uint32(1), uint32(1<<20), uint64(70e6)))
	binary.LittleEndian.PutUint64(frame[200:], f.Incarnation)
	return frame
}

// FetchFrame is a committing fetch that waits for a minute.
func (f *Fetcher) FetchFrame(minCount uint32, partitions ...uint32) []byte {
	body := PackFields(FetchAddress, uint64(60e6), uint64(70e6), minCount, uint32(10), uint32(1<<20), true, uint32(len(partitions)))
	for _, id := range partitions {
		body = append(body, PackFields(id, fromNext, uint32(1<<20), f.Incarnation, uint64(0))...)
	}
	return f.Frame(wire.OpNonReplicated, 109, body)
}

func PayloadsOf(records []byte) string {
	var texts []string
	for m := range (&wire.PolledMessages{Records: records}).Messages() {
		texts = append(texts, string(m.Payload))
	}
	return strings.Join(texts, ",")
}

// SectionsOf describes each section as partition:payloads→next or partition!status.
func SectionsOf(a Answer) string {
	if a.Code() != 0 {
		return fmt.Sprintf("!%d", a.Code())
	}
	le, n := binary.LittleEndian, int(binary.LittleEndian.Uint32(a.Body))
	var sections []string
	records := a.Body[4+56*n:]
	for s := range slices.Chunk(a.Body[4:4+56*n], 56) {
		if size, status := le.Uint32(s[52:]), le.Uint32(s[4:]); status != 0 {
			sections = append(sections, fmt.Sprintf("%d!%d", le.Uint32(s), status))
		} else {
			sections = append(sections, fmt.Sprintf("%d:%s→%d", le.Uint32(s), PayloadsOf(records[:size]), le.Uint64(s[44:])))
			records = records[size:]
		}
	}
	return strings.Join(sections, " ")
}

func AwaitParked(t *testing.T, node *Node, n int) {
	t.Helper()
	Eventually(t, func() bool { return node.Broker.Metrics().Parked == n })
}
