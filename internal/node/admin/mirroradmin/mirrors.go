package mirroradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/mirror"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The mirror service neither authorizes nor audits. Its operations are not authorized again when they are applied, so the commands need a
// current catalog.

func (s *Service) register() {
	read := func(a *broker.Access) error { return a.RequireCluster(metadata.ActionReadServers) }
	refusal := broker.RefuseWith(func(r *wire.Mirrors, why wire.Refusal) { r.Refusal = why })
	s.cfg.Broker.Register(
		broker.Command{
			Run: broker.Handle(s.getMirrors), ActiveLogin: true, Catalog: broker.Current, Authorize: read,
			Explain: explainMirrorError, Refusal: refusal,
		},
		broker.Command{
			Run: broker.Handle(s.putMirror), ActiveLogin: true, Catalog: broker.Current, Authorize: broker.ByHandler,
			Explain: explainMirrorError, Refusal: refusal,
		},
		broker.Command{
			Run: broker.Handle(s.controlMirror), ActiveLogin: true, Catalog: broker.Current, Authorize: broker.ByHandler,
			Explain: explainMirrorError, Refusal: refusal,
		},
		broker.Command{
			Run: broker.Handle(s.verifyMirror), ActiveLogin: true, Catalog: broker.Current, Authorize: read,
			Explain: explainMirrorError, Refusal: broker.RefuseWith(func(r *wire.VerifiedMirror, why wire.Refusal) { r.Refusal = why }),
		},
	)
}

// explainMirrorError is [handler.Coarse], but keeps the codes that package wire defines for these commands.
func explainMirrorError(err error) error {
	for _, code := range []wire.ErrorCode{wire.ErrMirrorNotFound, wire.ErrMirrorExists, wire.ErrMirrorConflict, wire.ErrMirrorSource} {
		if !errors.Is(err, code) {
			continue
		}
		_, reason := command.Describe(code)
		if refused, ok := errors.AsType[*wire.Refusal](err); ok {
			reason = refused.Reason
		}
		return &wire.Refusal{Code: code, Reason: reason}
	}
	return handler.Coarse(err)
}

// ChangeActions includes the permission to manage ACLs if the mirror copies them before or after the change.
func ChangeActions(cat *metadata.Catalog, name string, willCopyACLs bool) []metadata.Action {
	actions := []metadata.Action{metadata.ActionManageServers, metadata.ActionCreateStream}
	if m := cat.Mirror(name); willCopyACLs || m != nil && m.ACLs {
		return append(actions, metadata.ActionManageUsers)
	}
	return actions
}

func (s *Service) getMirrors(ctx context.Context, a *broker.Access, q *wire.GetMirrors) (wire.Reply, error) {
	if q.Name != "" {
		return oneMirror(s.cfg.Mirrors.Status(ctx, q.Name))
	}
	// The requests run concurrently, so that the waits for unreachable sources do not add up.
	mirrors := a.Catalog.Mirrors()
	statuses, errs := make([]*wire.MirrorStatus, len(mirrors)), make([]error, len(mirrors))
	var requests sync.WaitGroup
	for i, m := range mirrors {
		requests.Go(func() { statuses[i], errs[i] = s.cfg.Mirrors.Status(ctx, m.Name) })
	}
	requests.Wait()
	var list []wire.MirrorStatus
	for i, status := range statuses {
		if errors.Is(errs[i], wire.ErrMirrorNotFound) { // deleted meanwhile
			continue
		} else if errs[i] != nil {
			return nil, errs[i]
		}
		omitPartitions(status)
		list = append(list, *status)
	}
	return &wire.Mirrors{Mirrors: list}, nil
}

// omitPartitions shortens a status for a list. The first problem among a topic's partitions becomes one of the mirror.
func omitPartitions(m *wire.MirrorStatus) {
	for i, t := range m.Topics {
		if at := slices.IndexFunc(t.Partitions, func(p wire.MirrorPartition) bool { return p.Problem != "" }); at >= 0 {
			m.Problems = append(m.Problems, fmt.Sprintf("%s, partition %d: %s", t.Name, t.Partitions[at].ID, t.Partitions[at].Problem))
		}
		m.Topics[i].Partitions = nil
	}
}

func oneMirror(status *wire.MirrorStatus, err error) (wire.Reply, error) {
	if err != nil {
		return nil, err
	}
	return &wire.Mirrors{Mirrors: []wire.MirrorStatus{*status}}, nil
}

func (s *Service) putMirror(ctx context.Context, a *broker.Access, q *wire.PutMirror) (wire.Reply, error) {
	m := q.Settings
	if err := a.RequireCluster(ChangeActions(a.Catalog, m.Name, m.ACLs)...); err != nil {
		return nil, err
	}
	operation, put := "UpdateMirror", s.cfg.Mirrors.Update
	if q.Create {
		operation, put = "CreateMirror", s.cfg.Mirrors.Create
	}
	const tiering = metadata.KafkaRemoteStorage
	err := s.cfg.Tiering.Prepare(ctx, wire.Options{{Key: tiering, Value: wire.StringValue(m.Configs[tiering])}})
	if err == nil {
		err = put(ctx, m)
	}
	logMirrorChange(a, err, operation, "mirror", m.Name, "profile", m.Profile, "bootstrap", m.Bootstrap, "topics", m.Topics,
		"exclude_topics", m.ExcludeTopics, "groups", m.Groups, "exclude_groups", m.ExcludeGroups, "configs", m.Configs, "rate", m.Rate,
		"forward", m.Forward, "acls", m.ACLs)
	return new(wire.Mirrors), err
}

func (s *Service) controlMirror(ctx context.Context, a *broker.Access, q *wire.ControlMirror) (result wire.Reply, err error) {
	if err := a.RequireCluster(ChangeActions(a.Catalog, q.Name, false)...); err != nil {
		return nil, err
	}
	if err := checkMirrorOptions(q); err != nil {
		return nil, err
	}
	result = new(wire.Mirrors)
	switch q.Action {
	case wire.MirrorPause:
		err = s.cfg.Mirrors.Pause(ctx, q.Name)
		logMirrorChange(a, err, "PauseMirror", "mirror", q.Name)
	case wire.MirrorDelete:
		err = s.cfg.Mirrors.Delete(ctx, q.Name)
		logMirrorChange(a, err, "DeleteMirror", "mirror", q.Name)
	case wire.MirrorResume:
		err = s.cfg.Mirrors.Resume(ctx, q.Name, q.Topics, q.AcceptGaps)
		logMirrorChange(a, err, "ResumeMirror", "mirror", q.Name, "accept_gaps", q.AcceptGaps, "topics", q.Topics)
	case wire.MirrorPromote:
		result, err = oneMirror(s.cfg.Mirrors.Promote(ctx, q))
		logMirrorChange(a, err, "PromoteMirror", "mirror", q.Name, "deny_writes", q.DenyWrites, "force", q.Force, "topics", q.Topics)
	case wire.MirrorFailover:
		result, err = oneMirror(s.cfg.Mirrors.Failover(ctx, q.Name, q.Topics))
		logMirrorChange(a, err, "FailOverMirror", "mirror", q.Name, "topics", q.Topics)
	default:
		err = command.Refusef(wire.ErrInvalidCommand, "unknown action %.100q", q.Action)
	}
	return result, err
}

// checkMirrorOptions refuses an option that the action would ignore.
func checkMirrorOptions(q *wire.ControlMirror) error {
	switch {
	case len(q.Topics) > 0 && (q.Action == wire.MirrorPause || q.Action == wire.MirrorDelete):
		return command.Refusef(wire.ErrInvalidCommand, "%s applies to the whole mirror, and takes no topics", q.Action)
	case q.AcceptGaps && q.Action != wire.MirrorResume:
		return command.Refusef(wire.ErrInvalidCommand, "only resume can accept gaps")
	case q.DenyWrites && q.Action != wire.MirrorPromote:
		return command.Refusef(wire.ErrInvalidCommand, "only promote can deny writes at the source")
	case q.Force && q.Action != wire.MirrorPromote:
		return command.Refusef(wire.ErrInvalidCommand, "only promote can be forced")
	}
	return nil
}

// verifyMirror requires the permission to poll, because a difference reveals something about the records.
func (s *Service) verifyMirror(ctx context.Context, a *broker.Access, q *wire.VerifyMirror) (wire.Reply, error) {
	if err := a.Authorize(metadata.ActionPoll, a.Catalog.KafkaTopicResource(q.Topic)); err != nil {
		return nil, err
	}
	result, err := s.cfg.Mirrors.Verify(ctx, q.Name, q.Topic, q.Partition, q.From)
	if err != nil {
		return nil, err
	}
	return &wire.VerifiedMirror{MirrorVerification: *result}, nil
}

// logMirrorChange writes the audit log and the node's log. Only a refusal proves that nothing has changed, so the outcome after any other
// error, such as a disconnect, is audited as unknown.
func logMirrorChange(a *broker.Access, err error, operation string, details ...any) {
	if _, refused := errors.AsType[*wire.Refusal](err); err != nil && !refused {
		err = wire.ErrTransientNotCommitted
	}
	a.Audit(err, 0, operation, metadata.ClusterResource(), details...)
	if err == nil {
		a.LogChange(operation, details...)
	}
}

// MirrorMetrics returns the metrics of the mirror partitions that this node leads.
func (s *Service) MirrorMetrics() mirror.Metrics { return s.cfg.Mirrors.Metrics() }

// TopicMirror returns the name of a topic's mirror and the topic's state in it. Both are empty for other topics.
func (s *Service) TopicMirror(stream, topic uint32) (string, wire.MirrorState) {
	cat := s.cfg.Metadata.Catalog()
	_, t := cat.Topic(wire.ID(stream), wire.ID(topic))
	return MirrorOfTopic(cat, t)
}

// MirrorOfTopic returns the name of the mirror that writes a topic, and the state of the topic in it.
func MirrorOfTopic(cat *metadata.Catalog, t *metadata.Topic) (string, wire.MirrorState) {
	if t == nil || t.Mirror == nil {
		return "", ""
	}
	return cat.MirrorByID(t.Mirror.Mirror).Name, t.Mirror.State
}
