package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Estimates of the memory of a response, both as structs and encoded.
const (
	listedTopicSize     = 512
	listedPartitionSize = 256
	listedEntrySize     = 64       // of a group, a member or an offset, without its strings
	listedProducerSize  = 128      // of a producer in a partition, or a transactional id without its name
	listedConfigsSize   = 16 << 10 // of one topic, as structs
	encodedConfigsSize  = 3 << 10  // of one topic, without synonyms and documentation, in a buffer that has grown
)

// onListing is onWriter for a request whose response grows with the cluster rather than with the request. It charges the estimated size
// to the listings account until the response has been written. A small response never waits.
func onListing[R kmsg.Request](
	estimate func(*broker.Access, R) int64, handle func(*conn, *broker.Access, R) kmsg.Response,
) func(*conn, kmsg.Request) finisher {
	return func(c *conn, req kmsg.Request) finisher {
		return func() (kmsg.Response, error) {
			access, err := c.client.Access()
			if err != nil {
				return nil, err
			}
			if !c.reserveListing(estimate(access, req.(R))) {
				return nil, refuse("%s request: %v", kmsg.NameForKey(req.Key()), c.g.cfg.Memory[memory.Listings].Busy())
			}
			// The reservation may have waited, so the catalog and the permissions may have changed.
			if err := access.Readmit(); err != nil {
				return nil, err
			}
			return handle(c, access, req.(R)), nil
		}
	}
}

// reserveListing charges size to the listings account, and waits up to transferTimeout for it. A response holds at most one such
// reservation, which releaseListing returns after the write.
func (c *conn) reserveListing(size int64) bool {
	if size <= gateway.SmallBody {
		return true
	}
	if account := &c.g.cfg.Memory[memory.Listings]; !account.Take(size) {
		ctx, cancel := context.WithTimeout(c.closing, transferTimeout)
		defer cancel()
		defer c.requests.endWait()
		if ctx.Err() != nil || !c.requests.beginWait(cancel) || !account.TakeWhenFree(size, ctx.Done()) {
			return false
		}
	}
	c.listingBytes = size
	return true
}

func (c *conn) releaseListing() {
	if c.listingBytes > 0 {
		c.g.cfg.Memory[memory.Listings].Give(c.listingBytes)
		c.listingBytes = 0
	}
}

func listedSize(t *metadata.Topic) int64 {
	if t == nil {
		return 0
	}
	return listedTopicSize + int64(len(t.Partitions))*listedPartitionSize
}

// allTopicsSize estimates a response with an entry for every partition of the cluster.
func allTopicsSize[R kmsg.Request](access *broker.Access, _ R) int64 {
	return int64(access.Catalog.TopicCount())*listedTopicSize + int64(access.Catalog.PartitionCount())*listedPartitionSize
}

func metadataSize(access *broker.Access, req *kmsg.MetadataRequest) (size int64) {
	all := allTopicsSize(access, req)
	if len(req.Topics) == 0 && (req.Topics == nil || req.Version == 0) {
		return all
	}
	for _, t := range req.Topics {
		if stringOf(t.Topic) == "" { // named by its id
			return all
		}
		size += listedSize(access.Catalog.KafkaTopic(*t.Topic))
	}
	return min(size, all) // a repeated topic is described once
}

// transactionsSize assumes ids of a usual length. reserveGroupData corrects a low estimate.
func transactionsSize(access *broker.Access, _ *kmsg.ListTransactionsRequest) int64 {
	const usualName = 64
	return int64(access.TransactionalIDCount()) * (listedProducerSize + usualName)
}

// producersSize assumes a usual number of producers, because only a partition's shard can count them.
func producersSize(access *broker.Access, req *kmsg.DescribeProducersRequest) int64 {
	const usualProducers = 64
	partitions := 0
	for _, t := range req.Topics {
		partitions += len(t.Partitions)
	}
	return int64(min(partitions, access.Catalog.PartitionCount())) * usualProducers * listedProducerSize
}

// groupDataSize estimates how much of a response is stored data of consumer groups, producers and ACLs, of which a request of a few bytes
// can ask for megabytes. Until the response is encoded it shares the strings with the coordinator.
func groupDataSize(resp kmsg.Response) int64 {
	size := 0
	switch resp := resp.(type) {
	case *kmsg.JoinGroupResponse:
		for _, m := range resp.Members {
			size += listedEntrySize + len(m.MemberID) + len(stringOf(m.InstanceID)) + len(m.ProtocolMetadata)
		}
	case *kmsg.SyncGroupResponse:
		size = listedEntrySize + len(resp.MemberAssignment)
	case *kmsg.ListGroupsResponse:
		for _, g := range resp.Groups {
			size += listedEntrySize + len(g.Group) + len(g.ProtocolType)
		}
	case *kmsg.DescribeGroupsResponse:
		for _, g := range resp.Groups {
			for _, m := range g.Members {
				size += listedEntrySize + len(m.MemberID) + len(stringOf(m.InstanceID)) + len(m.ClientID)
				size += len(m.ProtocolMetadata) + len(m.MemberAssignment)
			}
		}
	case *kmsg.ListTransactionsResponse:
		for _, t := range resp.TransactionStates {
			size += listedProducerSize + len(t.TransactionalID)
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for _, g := range resp.Groups {
			for i := range g.Members {
				size += describedConsumerSize(&g.Members[i])
			}
		}
	case *kmsg.ShareGroupDescribeResponse:
		size = describedShareGroupsSize(resp)
	case *kmsg.DescribeTransactionsResponse:
		for _, state := range resp.TransactionStates {
			for _, t := range state.Topics {
				size += listedEntrySize + len(t.Topic) + 8*len(t.Partitions)
			}
		}
	case *kmsg.DescribeProducersResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				size += listedProducerSize * len(p.ActiveProducers)
			}
		}
	case *kmsg.DescribeACLsResponse:
		for _, r := range resp.Resources {
			size += listedEntrySize + len(r.ResourceName)
			for _, a := range r.ACLs {
				size += listedEntrySize + len(a.Principal) + len(a.Host)
			}
		}
	case *kmsg.DeleteACLsResponse:
		for _, r := range resp.Results {
			for _, a := range r.MatchingACLs {
				size += 2*listedEntrySize + len(a.ResourceName) + len(a.Principal) + len(a.Host)
			}
		}
	case *kmsg.OffsetFetchResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				size += listedEntrySize + len(stringOf(p.Metadata))
			}
		}
		for _, g := range resp.Groups {
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					size += listedEntrySize + len(stringOf(p.Metadata))
				}
			}
		}
	}
	return int64(size)
}

// reserveGroupData charges the group data of a response to the listings account until the response has been written. It replaces a
// lower estimate.
func (c *conn) reserveGroupData(resp kmsg.Response) error {
	size := groupDataSize(resp)
	if size <= c.listingBytes {
		return nil
	}
	if c.releaseListing(); !c.reserveListing(size) {
		return refuse("%s request: %v", kmsg.NameForKey(resp.Key()), c.g.cfg.Memory[memory.Listings].Busy())
	}
	return nil
}
