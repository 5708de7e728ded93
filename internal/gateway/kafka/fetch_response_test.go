package kafka

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The expected bytes are kmsg's, which is generated from the protocol's definition.
func TestFetchResponseEncoding(t *testing.T) {
	t.Parallel()
	api, err := newAPITable().find(kmsg.Fetch.Int16())
	if err != nil {
		t.Fatal(err)
	}
	small, large := bytes.Repeat([]byte("s"), minVector-1), bytes.Repeat([]byte("L"), minVector)
	for version := api.min; version <= api.max; version++ {
		resp, batches := &kmsg.FetchResponse{Version: version, ThrottleMillis: 3, ErrorCode: 70, SessionID: 5}, partitionBatches{}
		for _, name := range []string{"first", "", "third"} {
			partitions := make([]kmsg.FetchResponseTopicPartition, len(name))
			for i := range partitions {
				p := &partitions[i]
				p.Default()
				p.Partition, p.ErrorCode, p.HighWatermark, p.LastStableOffset, p.LogStartOffset = int32(i), int16(i), 1<<40, 9, 7
				p.AbortedTransactions = [][]abortedTransaction{nil, {}, {{ProducerID: 1 << 33, FirstOffset: 8}, {ProducerID: 2, FirstOffset: 9}}}[i%3]
				batches[p] = [][][]byte{{large, large, small, large}, nil, {small, small}, nil, {large}}[i]
				if p.RecordBatches = append([]byte{}, bytes.Join(batches[p], nil)...); i == 3 {
					p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = 2, 11
				}
			}
			resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{Topic: name, TopicID: [16]byte{1, 15: 2}, Partitions: partitions})
		}
		if version >= 16 {
			resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: 2, Host: "two", Port: 9092}, {NodeID: 3, Host: "three", Port: 1, Rack: new("east")}}
		}
		want := appendResponse(nil, 42, resp)
		for _, capacity := range []int{0, 100, len(want)} {
			pieces, uncopied := encodeFetchResponse(make([]byte, 0, capacity), 42, resp, batches), 0
			if !bytes.Equal(bytes.Join(pieces, nil), want) {
				t.Errorf("version %d, buffer of %d bytes: the encoding differs from kmsg's", version, capacity)
			}
			for _, p := range pieces {
				if len(p) > 0 && &p[0] == &large[0] {
					uncopied++
				}
			}
			if uncopied != 8 {
				t.Errorf("version %d: %d of 8 large batches are written without a copy", version, uncopied)
			}
		}
	}
}
