package fleet

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Position is a partition with a fetch offset.
type Position struct {
	Topic     string
	Partition int32
	Offset    int64
}

// RawSession is the client's side of a fetch session.
type RawSession struct {
	*KafkaConn

	ID, Epoch int32
}

// Request returns the session's next request, which adds or changes the given partitions.
func (s *RawSession) Request(positions ...Position) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionID, req.SessionEpoch = 12, s.ID, s.Epoch
	for _, at := range positions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.Partition, at.Offset, 1<<20
		if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].Topic != at.Topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: at.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// Advance follows a response as a client does.
func (s *RawSession) Advance(response kmsg.Response) *kmsg.FetchResponse {
	resp := response.(*kmsg.FetchResponse)
	if resp.ErrorCode == 0 {
		s.ID = resp.SessionID
		s.Epoch++
		if s.ID == 0 {
			s.Epoch = 0
		}
	}
	return resp
}

func (s *RawSession) Fetch(req *kmsg.FetchRequest) *kmsg.FetchResponse { return s.Advance(s.Call(req)) }

// Summarize describes each partition as "id:log start-high watermark", with a star if it has records, or by its error.
func Summarize(resp *kmsg.FetchResponse) string {
	if resp.ErrorCode != 0 {
		return kerr.TypedErrorForCode(resp.ErrorCode).Message
	}
	var parts []string
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			text := fmt.Sprintf("%d:%d-%d", p.Partition, p.LogStartOffset, p.HighWatermark)
			if p.ErrorCode != 0 {
				text = fmt.Sprint(p.Partition, ":", kerr.TypedErrorForCode(p.ErrorCode).Message)
			} else if len(p.RecordBatches) > 0 {
				text += "*"
			}
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, " ")
}

func (s *RawSession) Want(what string, req *kmsg.FetchRequest, want string) {
	s.T.Helper()
	if got := Summarize(s.Fetch(req)); got != want {
		s.T.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func (k *RawKafka) Append(topic string, partition int32) int16 {
	k.T.Helper()
	return k.Submit(&kmsg.ProduceRequest{Version: 11, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: OneRecordBatch(0, -1, -1, -1, "x")}}},
	}})
}

func (k *RawKafka) DeleteTopic(name string) {
	k.T.Helper()
	req := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 30000, TopicNames: []string{name}}
	k.Want("DeleteTopics", k.At(k.Seed).Call(req).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, nil)
}
