package kafka

import (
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
	switch err = c.awaitHandover(access, group, origin); {
	case err == nil:
		return followed, nil
	case errors.Is(err, coordinator.ErrHandover) && origin.Used && origin.Added.Divisible && cat.Supports(metadata.RepeatedHandovers) &&
		len(c.existingTopics(cat, reads())) > len(followed):
		return nil, nil
	}
	return nil, err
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
	if len(withheld.Topics) == 0 || c.awaitHandover(access, group, coordinator.GroupOrigin{Added: withheld, Used: true}) != nil {
		return
	}
	_ = c.callGroup(access, group, func(l *coordinator.Leader, _ coordinator.Caller, reply func(error)) {
		l.Release(group, withheld.Topics)
		reply(nil)
	})
}
