package server

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareConsumer is a share session of the group "g", by default for partition 0 of "t".
type shareConsumer struct {
	*kafkaConn

	member string
	topic  [16]byte
	epoch  int32
}

type shareOption = func(*kmsg.ShareFetchRequest)

func (k *rawKafka) shareConsumer(member string) *shareConsumer {
	return &shareConsumer{kafkaConn: k.connect(k.leader("t", 0)()), member: member, topic: k.metadata("t").Topics[0].TopicID}
}

func shareWaiting(r *kmsg.ShareFetchRequest) { r.MaxWaitMillis = 50_000 }

func (c *shareConsumer) request(options ...shareOption) *kmsg.ShareFetchRequest {
	req := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new("g"), MemberID: &c.member, ShareSessionEpoch: c.epoch, MaxBytes: 1 << 20, MaxRecords: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: c.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	for _, option := range options {
		option(req)
	}
	return req
}

func (c *shareConsumer) fetch(want string, options ...shareOption) *kmsg.ShareFetchResponse {
	c.t.Helper()
	c.send(c.request(options...))
	return c.wantResponse(want)
}

// wantResponse compares the names of the errors, and the acquired records as VALUE:DELIVERIES.
func (c *shareConsumer) wantResponse(want string) *kmsg.ShareFetchResponse {
	c.t.Helper()
	received, err := c.receive(c.request())
	if err != nil {
		c.t.Fatal(err)
	}
	resp, got := received.(*kmsg.ShareFetchResponse), []string{}
	note := func(prefix string, code int16) {
		if code != 0 {
			got = append(got, prefix+kerr.TypedErrorForCode(code).Message)
		}
	}
	if note("", resp.ErrorCode); resp.ErrorCode == 0 {
		c.epoch++
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			note("ack:", p.AcknowledgeErrorCode)
			note("", p.ErrorCode)
			batches := kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}
			decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &batches, kgo.DefaultDecompressor(), nil)
			for _, a := range p.AcquiredRecords {
				for _, r := range decoded.Records {
					if r.Offset >= a.FirstOffset && r.Offset <= a.LastOffset {
						got = append(got, fmt.Sprintf("%.5s:%d", r.Value, a.DeliveryCount))
					}
				}
			}
		}
	}
	if strings.Join(got, " ") != want {
		c.t.Fatalf("%s got %q, want %q", c.member, got, want)
	}
	return resp
}
