package fleet

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareConsumer is a share session of the group "g", by default for partition 0 of "t".
type ShareConsumer struct {
	*KafkaConn

	Member string
	Topic  [16]byte
	epoch  int32
}

type ShareOption = func(*kmsg.ShareFetchRequest)

func (k *RawKafka) ShareConsumer(member string) *ShareConsumer {
	return &ShareConsumer{KafkaConn: k.Connect(k.Leader("t", 0)()), Member: member, Topic: k.Metadata("t").Topics[0].TopicID}
}

func ShareWaiting(r *kmsg.ShareFetchRequest) { r.MaxWaitMillis = 50_000 }

func (c *ShareConsumer) Request(options ...ShareOption) *kmsg.ShareFetchRequest {
	req := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new("g"), MemberID: &c.Member, ShareSessionEpoch: c.epoch, MaxBytes: 1 << 20, MaxRecords: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: c.Topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	for _, option := range options {
		option(req)
	}
	return req
}

func (c *ShareConsumer) Fetch(want string, options ...ShareOption) *kmsg.ShareFetchResponse {
	c.T.Helper()
	c.Send(c.Request(options...))
	return c.WantResponse(want)
}

// WantResponse compares the names of the errors, and the acquired records as VALUE:DELIVERIES.
func (c *ShareConsumer) WantResponse(want string) *kmsg.ShareFetchResponse {
	c.T.Helper()
	received, err := c.Receive(c.Request())
	if err != nil {
		c.T.Fatal(err)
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
		c.T.Fatalf("%s got %q, want %q", c.Member, got, want)
	}
	return resp
}
