package broker

import (
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// CheckTopic is [metadata.Topic.Check] for a topic of a.Catalog, and names its mirror. The metadata checks again when it applies a change.
func (a *Access) CheckTopic(t *metadata.Topic, op metadata.TopicOperation) error {
	if err := t.Check(op); !errors.Is(err, command.ErrMirrorTopic) {
		return err
	}
	return command.Refusef(command.ErrMirrorTopic, "topic %s is read-only until mirror %s promotes it: change it at the source",
		t.Kafka.Name, a.Catalog.MirrorByID(t.Mirror.Mirror).Name)
}

// NativeTopic returns the field [metadata.NativeTopicTag] of a topic of a.Catalog, with the consumer groups that the user may describe.
func (a *Access) NativeTopic(t *metadata.Topic) []byte {
	if !a.May(metadata.ActionPoll, metadata.TopicResource(t)) {
		return nil
	}
	native := metadata.NativeTopic{Stream: a.Catalog.StreamByID(t.Stream).Name, Name: t.Name, Options: t.Explicit}
	for _, g := range t.Groups() {
		group := metadata.ConsumerResource(t, wire.Consumer{Kind: wire.ConsumerGroup, ID: wire.ID(g.ID)})
		if a.May(metadata.Action{Rule: metadata.RulePoll, Operation: acl.Describe}, group) {
			native.Groups = append(native.Groups, g.Name)
		}
	}
	return native.Append(nil)
}

// EmptyStreams returns the field [metadata.NativeTopicTag] of a response, with the streams that the user may read.
func (a *Access) EmptyStreams() []byte {
	var names []string
	for s := range a.Catalog.Streams() {
		if s.TopicCount() == 0 && a.May(metadata.Action{Rule: metadata.RuleReadStream}, metadata.StreamResource(s)) {
			names = append(names, s.Name)
		}
	}
	return metadata.EncodeEmptyStreams(names)
}

// GroupOrigin returns what [Access.HandOver] needs to know of a group. A group that no mirror selects is local, and reads is not called.
func (a *Access) GroupOrigin(group string, reads func() coordinator.Interest) (coordinator.GroupOrigin, error) {
	if !slices.ContainsFunc(a.Catalog.Mirrors(), func(m *metadata.Mirror) bool { return m.MatchesGroup(group) }) {
		return coordinator.GroupOrigin{Local: true}, nil
	}
	interest := reads()
	return CallCoordinator(a.c.ctx, a, group, func(l *coordinator.Leader, who coordinator.Caller, reply func(coordinator.GroupOrigin, error)) {
		reply(l.Origin(who, group, interest))
	})
}

// HandOver returns [coordinator.ErrHandover] while the source of a mirror still has a group. It may wait for the source for some seconds.
func (a *Access) HandOver(ctx context.Context, group string, origin coordinator.GroupOrigin) error {
	return a.c.b.cfg.Mirrors.HandOver(ctx, group, origin)
}
