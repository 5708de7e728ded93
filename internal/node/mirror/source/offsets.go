package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Partition names a partition at the source.
type Partition struct {
	Topic string
	ID    int32
}

func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.ID) }

// Bound is a position in a log.
type Bound uint8

// The bounds of a log.
const (
	Start  Bound = iota // the first offset
	End                 // the high watermark
	Stable              // the last stable offset
)

// ErrOmitted is the result of a partition that a response should have named.
var ErrOmitted = errors.New("the source's response omits the partition")

// Offset is the source's answer for one partition.
type Offset struct {
	At    int64
	Epoch int32
	Err   error
}

// ListOffsets returns a bound of each partition. With an error it still returns those that are known.
func (c *Client) ListOffsets(ctx context.Context, partitions []Partition, bound Bound) (map[Partition]int64, error) {
	epochs := make(map[Partition]int32, len(partitions))
	for _, p := range partitions {
		epochs[p] = -1
	}
	listed, err := ListBounds(ctx, c, epochs, bound)
	offsets := make(map[Partition]int64, len(partitions))
	for _, p := range partitions {
		if o := listed[p]; o.Err == nil {
			offsets[p] = o.At
		} else if err == nil {
			err = fmt.Errorf("list the offsets of %v: %w", p, o.Err)
		}
	}
	return offsets, err
}

// ListBounds asks for a bound of each partition, at its current leader epoch (-1 = any). The result has an entry for each.
func ListBounds(ctx context.Context, to kmsg.Requestor, current map[Partition]int32, bound Bound) (map[Partition]Offset, error) {
	req, byTopic, listed := kmsg.NewPtrListOffsetsRequest(), map[string][]kmsg.ListOffsetsRequestTopicPartition{}, map[Partition]Offset{}
	if len(current) == 0 {
		return listed, nil
	}
	timestamp := int64(-1)
	if bound == Start {
		timestamp = -2
	} else if bound == Stable {
		req.IsolationLevel = 1
	}
	for p, epoch := range current {
		asked := kmsg.ListOffsetsRequestTopicPartition{Partition: p.ID, CurrentLeaderEpoch: epoch, Timestamp: timestamp}
		byTopic[p.Topic], listed[p] = append(byTopic[p.Topic], asked), Offset{Err: ErrOmitted}
	}
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	resp, err := req.RequestWith(ctx, to)
	for _, t := range cmp.Or(resp, new(kmsg.ListOffsetsResponse)).Topics {
		for _, p := range t.Partitions {
			o := Offset{p.Offset, p.LeaderEpoch, kerr.ErrorForCode(p.ErrorCode)}
			if o.Err == nil && o.At < 0 {
				o.Err = kerr.OffsetNotAvailable
			}
			listed[Partition{t.Topic, p.Partition}] = o
		}
	}
	return listed, err
}

// EndsOfEpochs asks where the wanted leader epoch of each partition ends. The result has an entry for each, with the newest epoch up to
// that one which the log knows, or -1.
func EndsOfEpochs(ctx context.Context, to kmsg.Requestor, current, wanted map[Partition]int32) (map[Partition]Offset, error) {
	req, ends := kmsg.NewPtrOffsetForLeaderEpochRequest(), map[Partition]Offset{}
	if len(wanted) == 0 {
		return ends, nil
	}
	req.ReplicaID = -1
	byTopic := map[string][]kmsg.OffsetForLeaderEpochRequestTopicPartition{}
	for p, epoch := range wanted {
		asked := kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: p.ID, CurrentLeaderEpoch: current[p], LeaderEpoch: epoch}
		byTopic[p.Topic], ends[p] = append(byTopic[p.Topic], asked), Offset{Err: ErrOmitted}
	}
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic, Partitions: partitions})
	}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			ends[Partition{t.Topic, p.Partition}] = Offset{p.EndOffset, p.LeaderEpoch, kerr.ErrorForCode(p.ErrorCode)}
		}
	}
	return ends, nil
}
