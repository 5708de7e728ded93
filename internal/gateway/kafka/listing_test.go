package kafka

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/gateway"
)

// Clients that ask for all topics and do not read the response must not exhaust the node's memory, nor delay small responses.
func TestListingsAreBounded(t *testing.T) {
	closing, cancel := context.WithCancel(t.Context())
	cancel() // reserveListing fails where it would wait
	g := &Gateway{cfg: Config{Memory: memory.New(1<<30, 1, 0)}}
	account := &g.cfg.Memory[memory.Listings]
	var stalled []*conn
	for c := (&conn{g: g, closing: closing}); c.reserveListing(1 << 20); c = (&conn{g: g, closing: closing}) {
		stalled = append(stalled, c)
	}
	if account.Used() != account.Size || account.Full() != 1 {
		t.Errorf("%d of %d bytes are used", account.Used(), account.Size)
	}
	if c := (&conn{g: g, closing: closing}); !c.reserveListing(gateway.SmallBody) {
		t.Error("a small response has to wait")
	}
	for _, c := range stalled {
		c.release(exchange{})
	}
	if account.Used() != 0 {
		t.Errorf("%d bytes remain", account.Used())
	}
}

// A request of a few bytes can ask for all that a group has stored, and every connection that does not read holds a copy of it.
func TestLargeGroupResponsesAreCharged(t *testing.T) {
	data, text := make([]byte, 1<<20), strings.Repeat("x", 1<<10)
	offsets := slices.Repeat([]kmsg.OffsetFetchResponseTopicPartition{{Metadata: &text}}, 1<<10)
	groupOffsets := slices.Repeat([]kmsg.OffsetFetchResponseGroupTopicPartition{{Metadata: &text}}, 1<<10)
	for _, resp := range []kmsg.Response{
		&kmsg.OffsetFetchResponse{Topics: []kmsg.OffsetFetchResponseTopic{{Partitions: offsets}}},
		&kmsg.OffsetFetchResponse{
			Version: 8, Groups: []kmsg.OffsetFetchResponseGroup{{Topics: []kmsg.OffsetFetchResponseGroupTopic{{Partitions: groupOffsets}}}},
		},
		&kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{
			{Members: []kmsg.DescribeGroupsResponseGroupMember{{ProtocolMetadata: data, MemberAssignment: data}}},
		}},
		&kmsg.ListGroupsResponse{Groups: slices.Repeat([]kmsg.ListGroupsResponseGroup{{Group: text}}, 1<<10)},
		&kmsg.JoinGroupResponse{Members: []kmsg.JoinGroupResponseMember{{ProtocolMetadata: data}}},
		&kmsg.SyncGroupResponse{MemberAssignment: data},
		&kmsg.ListTransactionsResponse{
			TransactionStates: slices.Repeat([]kmsg.ListTransactionsResponseTransactionState{{TransactionalID: text}}, 1<<10),
		},
		&kmsg.DescribeTransactionsResponse{TransactionStates: []kmsg.DescribeTransactionsResponseTransactionState{
			{Topics: []transactionTopic{{Partitions: make([]int32, 1<<15)}}},
		}},
		&kmsg.DescribeProducersResponse{Topics: []kmsg.DescribeProducersResponseTopic{
			{Partitions: []kmsg.DescribeProducersResponseTopicPartition{{ActiveProducers: make([]activeProducer, 1<<12)}}},
		}},
	} {
		c := &conn{g: &Gateway{cfg: Config{Memory: memory.New(1<<30, 1, 0)}}, closing: t.Context()}
		account := &c.g.cfg.Memory[memory.Listings]
		c.reserveListing(gateway.SmallBody + 1) // an estimate that is too low
		err := c.reserveGroupData(resp)
		if size := len(appendResponse(nil, 1, resp)); account.Used() < int64(size) {
			t.Errorf("%T: %d of %d bytes are charged", resp, account.Used(), size)
		}
		if c.release(exchange{}); err != nil || account.Used() != 0 {
			t.Errorf("%T: error %v, and %d bytes remain", resp, err, account.Used())
		}
	}
}
