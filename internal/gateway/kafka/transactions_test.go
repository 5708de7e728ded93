package kafka_test

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/server"
)

func transactional(id int64, epoch int16, value string) []byte {
	return batch(func(b *kmsg.RecordBatch) {
		b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence = 0x10, id, epoch, 0
	}, value)
}

func TestTransactionTimeoutLimitIsConfigured(t *testing.T) {
	n := start(t, func(c *server.Config) { c.Kafka.TransactionMaxTimeout = time.Minute })
	_, _, err := n.franz(kgo.TransactionalID("a"), kgo.TransactionTimeout(time.Minute+time.Millisecond)).ProducerID(n.ctx)
	if err != kerr.InvalidTransactionTimeout {
		t.Errorf("above the limit: %v", err)
	}
	if _, _, err := n.franz(kgo.TransactionalID("a"), kgo.TransactionTimeout(time.Minute)).ProducerID(n.ctx); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "0", ConfigNames: []string{"transaction.max.timeout.ms"}},
	}}
	configs := call[*kmsg.DescribeConfigsResponse](n.dial(), req).Resources[0].Configs
	if len(configs) != 1 || *configs[0].Value != "60000" {
		t.Errorf("transaction.max.timeout.ms: %+v", configs)
	}
}

// The batches of one request fail one by one, and only those that may be appended join the transaction.
func TestTransactionalProduceToSeveralPartitions(t *testing.T) {
	n := start(t)
	c := n.dial()
	c.mustCreate("t", 5)
	id, epoch, err := n.franz(kgo.TransactionalID("a")).ProducerID(n.ctx)
	must(0, err)
	valid := transactional(id, epoch, "x")
	req := produceRequest("t", valid, transactional(id, epoch+1, "x"), valid[:30], batch(nil, "plain"), valid, valid)
	req.TransactionID = new("a")
	results := call[*kmsg.ProduceResponse](c, req).Topics[0].Partitions
	for i, want := range []error{nil, kerr.InvalidProducerIDMapping, kerr.CorruptMessage, nil, nil, kerr.UnknownTopicOrPartition} {
		wantCode(t, "batch", results[i].ErrorCode, want)
	}
	described := call[*kmsg.DescribeTransactionsResponse](c, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"a", "a"}})
	if states := described.TransactionStates; len(states) != 1 || !slices.Equal(states[0].Topics[0].Partitions, []int32{0, 4}) {
		t.Errorf("the transaction: %+v", states)
	}
}
