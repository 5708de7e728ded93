package queue

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// scheduleWait limits a listing or a cancellation. A new primary may first have to read its log.
const scheduleWait = 20 * time.Second

type listRequest struct {
	subscription uint64
	from         SchedulePosition
	limit        uint32
}

type listItem = route.Item[listRequest, wire.ScheduledMessages]

// The reply of listQuery has the partition's refusal, because the error of a query loses its reason.
var listQuery = route.Query[listRequest, wire.ScheduledMessages]{
	Kind: route.QueryQueueScheduled, Effect: command.Read, Primary: true,
	Request: func(c *route.Coder, q *listRequest) {
		c.Fixed(&q.subscription, &q.from.DueMillis, &q.from.Offset, &q.limit)
		c.Require(0 < q.limit && q.limit <= wire.MaxScheduledPage)
	},
	Reply: func(c *route.Coder, page *wire.ScheduledMessages) { c.Message(page) },
}

// Scheduled returns the first scheduled messages of all partitions after a position. It fails unless every partition answers.
//
// Each partition is first asked for its share of the page. Only those whose messages all belong on the page are asked again, for twice
// as many. So the messages that are read grow with the sum of the limit and the partitions, not with their product.
func (s *Service) Scheduled(ctx context.Context, sub Subscribed, after wire.SchedulePosition, limit int) (*wire.ScheduledMessages, error) {
	ctx, cancel := context.WithTimeout(ctx, scheduleWait)
	defer cancel()
	wanted := limit + 1 // the last tells whether more follow
	keys := store.KeysOf(sub.Topic)
	share := wanted/max(1, len(keys)) + 1
	var items []listItem
	for _, key := range keys {
		items = append(items, listItemAfter(sub, key, after, share))
	}
	var merged []wire.ScheduledMessage
	for len(items) > 0 {
		err := s.askForScheduled(ctx, items)
		if err != nil {
			return nil, err
		}
		for _, it := range items {
			merged = append(merged, it.Out.Messages...)
		}
		slices.SortFunc(merged, func(a, b wire.ScheduledMessage) int { return a.Compare(b.SchedulePosition) })
		merged = merged[:min(wanted, len(merged))]
		share *= 2
		var again []listItem
		for _, it := range items {
			if !it.Out.More {
				continue
			}
			last := it.Out.Messages[len(it.Out.Messages)-1].SchedulePosition
			if len(merged) < wanted || last.Compare(merged[wanted-1].SchedulePosition) < 0 {
				again = append(again, listItemAfter(sub, it.Key, last, share))
			}
		}
		items = again
	}
	return &wire.ScheduledMessages{More: len(merged) > limit, Messages: merged[:min(limit, len(merged))]}, nil
}

// listItemAfter asks one partition for the messages that follow a position in the order of all partitions.
func listItemAfter(sub Subscribed, key store.Key, after wire.SchedulePosition, limit int) listItem {
	from := SchedulePosition{DueMillis: after.DueMillis}
	switch {
	case key.ID > after.Partition:
	case key.ID == after.Partition && after.Offset < math.MaxUint64:
		from.Offset = after.Offset + 1
	default:
		from.Offset = math.MaxUint64 // which no message has
	}
	return listItem{Key: key, In: listRequest{sub.ID, from, uint32(min(limit, wire.MaxScheduledPage))}}
}

func (s *Service) askForScheduled(ctx context.Context, items []listItem) error {
	runWhereQuorum(ctx, s, &listQuery, items)
	var silent []uint32
	for _, it := range items {
		switch {
		case isTransient(it.Status):
			silent = append(silent, it.Key.ID)
		case it.Status != 0:
			return it.Status
		case it.Out.Refusal.Code != 0:
			return &it.Out.Refusal
		}
	}
	if len(silent) > 0 {
		return command.Refusef(wire.ErrTransientNotAccepted, "the schedule is unknown: %s did not answer", namePartitions(silent))
	}
	return nil
}

func (s *Service) runList(ctx context.Context, j *route.Job, in listRequest) (page wire.ScheduledMessages, _ error) {
	q, err := s.openQueue(ctx, j, in.subscription)
	if err != nil {
		return page, err
	}
	messages, err := q.Scheduled(ctx, in.from, int(in.limit))
	if err != nil {
		page.Refusal, err = splitRefusal(err)
		return page, err
	}
	page.More = len(messages) == int(in.limit)
	for _, m := range messages {
		at := wire.SchedulePosition{DueMillis: m.DueMillis, Partition: j.Part.ID, Offset: m.Offset}
		page.Messages = append(page.Messages, wire.ScheduledMessage{SchedulePosition: at, Key: m.Key, Value: m.Value, ValueSize: m.ValueSize})
	}
	return page, nil
}

// runWhereQuorum runs a query without waiting for the partitions that cannot elect a primary. Each item has its status afterwards.
func runWhereQuorum[In, Out any](ctx context.Context, s *Service, query *route.Query[In, Out], items []route.Item[In, Out]) {
	for i := range items {
		items[i].Optional = s.cfg.Router.Partition(items[i].Key).QuorumLost()
	}
	_ = query.Run(ctx, s.cfg.Router, items)
}

// splitRefusal returns a lasting refusal as a value for the reply of a query, and any other error as it is.
func splitRefusal(err error) (wire.Refusal, error) {
	refusal, ok := errors.AsType[*wire.Refusal](err)
	if !ok || isTransient(refusal.Code) {
		return wire.Refusal{}, err
	}
	return wire.Refusal{Code: refusal.Code, Reason: err.Error()}, nil
}

func isTransient(status wire.ErrorCode) bool {
	return status == wire.ErrTransientNotAccepted || status == wire.ErrTransientNotCommitted
}

func namePartitions(ids []uint32) string {
	if len(ids) == 1 {
		return fmt.Sprint("partition ", ids[0])
	}
	return fmt.Sprint("partitions ", ids)
}
