package recordbatch

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestJoiner(t *testing.T) {
	t.Parallel()
	type survivor struct {
		offset, timestamp int64
		epoch             int32
		appendTime        bool
		size              int
	}
	for name, batches := range map[string][][]survivor{
		"gaps":           {{{3, 50, 1, false, 900}, {4, 20, 1, false, 900}, {900, captureTime, 1, false, 900}}},
		"leader epoch":   {{{3, 5, 1, false, 900}}, {{5, 5, 2, false, 900}}},
		"timestamp type": {{{3, 5, 1, false, 900}}, {{5, 5, 1, true, 900}}, {{7, 5, 1, false, 900}}},
		"append times":   {{{3, 5, 1, true, 900}, {5, 5, 1, true, 900}}, {{7, 6, 1, true, 900}}},
		"no timestamp":   {{{3, -1, 1, false, 900}, {5, -1, 1, false, 900}}, {{7, 6, 1, false, 900}}},
		"offset span":    {{{1, 5, 1, false, 900}, {math.MaxInt32, 5, 1, false, 900}}, {{math.MaxInt32 + 1, 5, 1, false, 900}}},
		"size":           {{{1, 5, 1, false, 1e5}, {3, 5, 1, false, 1e5}}, {{5, 5, 1, false, 1e5}}, {{7, 5, 1, false, 3e5}}},
	} {
		for codec := range Zstd + 1 {
			t.Run(fmt.Sprint(name, "/", codec), func(t *testing.T) {
				j, want := Joiner{Buffer: []byte("x"), Codec: codec}, slices.Concat(batches...)
				for _, s := range want {
					b := batchOf(testRecord{Timestamp: s.timestamp, Key: []byte("k"), Value: make([]byte, s.size)})
					b.Stamp(s.offset, s.epoch)
					j.Add(must(AppendMessages(nil, b, 0, 1)), s.epoch, s.appendTime)
				}
				j.Flush()
				data := j.Buffer[1:]
				for _, records := range batches {
					b, rest, err := ParseFetched(data)
					if data = rest; err != nil || b.Codec() != codec || b.ProducerID() != -1 || b.NextOffset() != records[len(records)-1].offset+1 {
						t.Fatalf("the batch of %v begins with %.61x, error %v", records, []byte(b), err)
					}
				}
				read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{},
					&kmsg.FetchResponseTopicPartition{RecordBatches: j.Buffer[1:]}, kgo.DefaultDecompressor(), nil)
				var got []survivor
				for _, r := range read.Records {
					got = append(got, survivor{r.Offset, r.Timestamp.UnixMilli(), r.LeaderEpoch, r.Attrs.TimestampType() == 1, len(r.Value)})
				}
				if !slices.Equal(got, want) {
					t.Errorf("franz-go reads %v, want %v; error %v", got, want, read.Err)
				}
			})
		}
	}
}
