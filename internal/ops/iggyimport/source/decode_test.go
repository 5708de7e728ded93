package source

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/wire"
)

func pollReply(t testing.TB) []byte {
	reply, err := wire.BuildBatch(wire.AppendPollPrefix(nil, 0, 0, 1), []wire.Message{{Payload: []byte("hello")}})
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// The import computes new checksums, which would hide the corruption.
func TestCorruptMessageIsRefused(t *testing.T) {
	reply := pollReply(t)
	reply[len(reply)-1]++
	d := newDecoder(reply, wire.CurrentVersion)
	if d.polled(); !errors.Is(d.Err(), wire.ErrInvalidMessageChecksum) {
		t.Fatal(d.Err())
	}
}

func TestTruncatedPollIsRefused(t *testing.T) {
	reply := pollReply(t)
	for size := range len(reply) + 1 {
		d := newDecoder(reply[:size], wire.CurrentVersion)
		if d.polled(); d.OK() != (size == len(reply)) {
			t.Fatalf("%d of %d bytes: %v", size, len(reply), d.Err())
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(pollReply(f))
	f.Fuzz(func(t *testing.T, reply []byte) {
		for _, v := range []wire.Version{wire.CurrentVersion, v012.Version0, v012.Version2, v012.Version3} {
			d := func() *decoder { return newDecoder(reply, v) }
			d().userDetails()
			for _, n := range []int{
				len(d().roster()), len(d().streams()), len(d().topics()), len(d().topicDetails().Partitions),
				len(d().users()), len(readPage(d(), (*decoder).groups).entries), len(d().polled().Batches),
			} {
				if n > len(reply) {
					t.Fatalf("%d entries from %d bytes", n, len(reply))
				}
			}
		}
	})
}
