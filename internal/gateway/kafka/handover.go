package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// checkHandover refuses a join or a new subscription of any protocol while a mirror's source still has the group in one of its topics, and
// returns the mirror topics that it has handed over. If the group has been used here and the member has another topic to read, the member
// is admitted, and the coordinator withholds the rest. reads is called only for a group that may have to wait.
func (c *conn) checkHandover(access *broker.Access, group string, reads func() coordinator.Interest) (handedOver []string, _ error) {
	origin, err := access.GroupOrigin(group, reads)
	if err != nil || origin.Local {
		return nil, err
	}
	cat := access.Catalog // not newer than the one that the handover sees
	followed := slices.DeleteFunc(c.existingTopics(cat, origin.Added), func(topic string) bool {
		return store.TopicState(cat, group, topic) != coordinator.TopicFollowed
	})
	handedOver, err = c.handOverTopics(access, group, origin, followed)
	if errors.Is(err, coordinator.ErrHandover) && origin.Used && origin.Added.Divisible &&
		(len(handedOver) > 0 || len(c.existingTopics(cat, reads())) > len(followed)) {
		err = nil
	}
	return handedOver, err
}

// handOverTopics returns those of the sorted topics of origin.Added that the group may read, and an error unless it may read all. A group
// passes an unreachable source only in the topics that it has read here, so those are handed over separately.
func (c *conn) handOverTopics(
	access *broker.Access, group string, origin coordinator.GroupOrigin, topics []string,
) (handedOver []string, err error) {
	var read, unread []string
	if origin.Used && len(topics) > 0 {
		if read, unread, err = c.splitByProgress(access, group, topics, origin.Added.Share); err != nil {
			return nil, err
		}
	}
	try := func(reads coordinator.Interest, topics []string, firstRead bool) {
		refusal := c.awaitHandover(access, group, coordinator.GroupOrigin{Added: reads, Used: origin.Used, FirstRead: firstRead})
		if err = cmp.Or(err, refusal); refusal == nil {
			handedOver = append(handedOver, topics...)
		}
	}
	if len(read) == 0 || len(unread) == 0 {
		try(origin.Added, topics, len(unread) > 0)
	} else {
		try(coordinator.Interest{Topics: read, Share: origin.Added.Share}, read, false)
		try(coordinator.Interest{Topics: unread, Share: origin.Added.Share}, unread, true)
	}
	return handedOver, err
}

// splitByProgress divides sorted topics by [coordinator.Leader.UnreadTopics]. The coordinator forgets what it has withheld from a share
// group once that is empty, so for those a topic in its first copy is unread too.
func (c *conn) splitByProgress(access *broker.Access, group string, topics []string, share bool) (read, unread []string, _ error) {
	known, err := askGroup(c, access, group, func(l *coordinator.Leader, _ coordinator.Caller, id string) ([]string, error) {
		return l.UnreadTopics(id, topics), nil
	})
	for _, name := range topics {
		t := access.Catalog.KafkaTopic(name)
		if _, found := slices.BinarySearch(known, name); found || share && t != nil && t.ReadOnly() && t.Mirror.Synced == 0 {
			unread = append(unread, name)
		} else {
			read = append(read, name)
		}
	}
	return read, unread, err
}

// existingTopics resolves a subscription.
func (c *conn) existingTopics(cat *metadata.Catalog, reads coordinator.Interest) []string {
	names := func(yield func(string) bool) {
		for t := range cat.Topics() {
			if !yield(t.Kafka.Name) {
				return
			}
		}
	}
	topics := slices.Concat(reads.Topics, coordinator.MatchTopics(c.ctx, names, reads.Pattern))
	slices.Sort(topics)
	return slices.DeleteFunc(slices.Compact(topics), func(topic string) bool { return cat.KafkaTopic(topic) == nil })
}

// awaitHandover counts as a wait, so that a source that hangs holds no memory of other requests.
func (c *conn) awaitHandover(access *broker.Access, group string, origin coordinator.GroupOrigin) error {
	ctx, cancel := context.WithCancel(c.closing)
	defer cancel()
	if !c.requests.beginWait(cancel) {
		return coordinator.ErrUnavailable
	}
	defer c.requests.endWait()
	return access.HandOver(ctx, group, origin)
}

// releaseWithheld tries the handover of the topics that a group's assignment omits, after a successful heartbeat. The next one retries.
func (c *conn) releaseWithheld(access *broker.Access, group string, withheld coordinator.Interest) {
	if len(withheld.Topics) == 0 {
		return
	}
	handedOver, _ := c.handOverTopics(access, group, coordinator.GroupOrigin{Added: withheld, Used: true}, withheld.Topics)
	if len(handedOver) == 0 {
		return
	}
	_ = c.callGroup(access, group, func(l *coordinator.Leader, _ coordinator.Caller, reply func(error)) {
		l.Release(group, handedOver)
		reply(nil)
	})
}
