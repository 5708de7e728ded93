package server

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// position is a partition with a fetch offset.
type position struct {
	topic     string
	partition int32
	offset    int64
}

// rawSession is the client's side of a fetch session.
type rawSession struct {
	*kafkaConn

	id, epoch int32
}

// request returns the session's next request, which adds or changes the given partitions.
func (s *rawSession) request(positions ...position) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionID, req.SessionEpoch = 12, s.id, s.epoch
	for _, at := range positions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.partition, at.offset, 1<<20
		if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].Topic != at.topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: at.topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// advance follows a response as a client does.
func (s *rawSession) advance(response kmsg.Response) *kmsg.FetchResponse {
	resp := response.(*kmsg.FetchResponse)
	if resp.ErrorCode == 0 {
		if s.id, s.epoch = resp.SessionID, s.epoch+1; s.id == 0 {
			s.epoch = 0
		}
	}
	return resp
}

func (s *rawSession) fetch(req *kmsg.FetchRequest) *kmsg.FetchResponse { return s.advance(s.call(req)) }

// summarize describes each partition as "id:log start-high watermark", with a star if it has records, or by its error.
func summarize(resp *kmsg.FetchResponse) string {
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

func (s *rawSession) want(what string, req *kmsg.FetchRequest, want string) {
	s.t.Helper()
	if got := summarize(s.fetch(req)); got != want {
		s.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func (k *rawKafka) append(topic string, partition int32) int16 {
	k.t.Helper()
	return k.submit(&kmsg.ProduceRequest{Version: 11, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: oneRecordBatch(0, -1, -1, -1, "x")}}},
	}})
}

func (k *rawKafka) deleteTopic(name string) {
	k.t.Helper()
	req := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 30000, TopicNames: []string{name}}
	k.want("DeleteTopics", k.at(k.seed).call(req).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, nil)
}
