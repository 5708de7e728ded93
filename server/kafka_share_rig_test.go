package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/test/aclprobe"
	"github.com/whippetmq/whippet/wire"
)

// Kafka's acknowledge types.
const shareAccept, shareRelease, shareReject, shareRenew = 1, 2, 3, 4

// startShareNode starts one node with the topic "t", and the share group "g" that starts at the earliest offset.
func startShareNode(f *fleet, configs ...string) (*tenants, *rawKafka) {
	n := startTenants(f, withKafka)
	k := newRawKafka(f, 1)
	k.wantErrors("configs", alterGroupConfigs(append(configs, wire.QueueStart+"=earliest")...))
	return n, k
}

// alterGroupConfigs sets the configs of "g" that have the form NAME=VALUE, and deletes the others.
func alterGroupConfigs(configs ...string) *kmsg.IncrementalAlterConfigsRequest {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}
	for _, config := range configs {
		name, value, sets := strings.Cut(config, "=")
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
		if !sets {
			change.Op, change.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		}
		r.Configs = append(r.Configs, change)
	}
	return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
}

// wantErrors sends a request to the coordinator of "g", and compares the errors at any depth of the response.
func (k *rawKafka) wantErrors(what string, req kmsg.Request, want ...*kerr.Error) kmsg.Response {
	k.t.Helper()
	resp := routed(k, k.coordinator(groupKey, "g"), req, func(r kmsg.Response) int16 { return cmp.Or(aclprobe.Errors(r)...) })
	if got := aclprobe.Errors(resp); !slices.EqualFunc(got, want, func(code int16, e *kerr.Error) bool { return code == e.Code }) {
		k.t.Errorf("%s: errors %v, want %v", what, got, want)
	}
	return resp
}

// produceJobs sends one batch to a partition of "t". The key of each record is the first byte of its value.
func (f *fleet) produceJobs(partition int32, values ...string) {
	f.t.Helper()
	c := f.kafkaClient(1, kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer c.Close()
	sent := kgo.AbortingFirstErrPromise(c)
	for _, v := range values {
		c.Produce(f.t.Context(), &kgo.Record{Topic: "t", Partition: partition, Key: []byte(v[:1]), Value: []byte(v)}, sent.Promise())
	}
	if err := cmp.Or(c.Flush(f.t.Context()), sent.Err()); err != nil {
		f.t.Fatal(err)
	}
}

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

func shareEpoch(epoch int32) shareOption {
	return func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = epoch }
}

func shareLimit(records int32, mode int8) shareOption {
	return func(r *kmsg.ShareFetchRequest) { r.MaxRecords, r.ShareAcquireMode = records, mode }
}

func shareAcks(first int64, types ...int8) shareOption {
	return func(r *kmsg.ShareFetchRequest) {
		r.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: first, LastOffset: first + int64(len(types)) - 1, AcknowledgeTypes: types},
		}
		if r.IsRenewAck = slices.Contains(types, shareRenew); r.IsRenewAck {
			r.MaxBytes, r.MaxRecords = 0, 0
		}
	}
}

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
