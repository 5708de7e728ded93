package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/node/mirror"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// mirrorAdmin authorizes and audits one request to the mirror service, which does neither itself.
type mirrorAdmin struct {
	*Access

	service *mirror.Service
}

// mirrorCommand answers 9070 to 9073.
func mirrorCommand(c *Conn, bound *binding, q wire.Request) (wire.Reply, error) {
	access, err := c.adminAccess()
	if err != nil {
		return nil, err
	}
	a, reply := mirrorAdmin{access, c.b.mirrors}, new(wire.Mirrors)
	switch q := q.(type) {
	case *wire.GetMirrors:
		reply.Mirrors, err = a.getMirrors(c.ctx, q.Name)
	case *wire.PutMirror:
		err = a.putMirror(c.pinnedContext(bound), q)
	case *wire.ControlMirror:
		reply.Mirrors, err = a.controlMirror(c.pinnedContext(bound), q)
	case *wire.VerifyMirror:
		verified := new(wire.VerifiedMirror)
		return mirrorReply(verified, &verified.Refusal, a.verifyMirror(c.ctx, q, &verified.MirrorVerification))
	}
	return mirrorReply(reply, &reply.Refusal, err)
}

// mirrorReply is replyOrRefusal, but keeps the codes that package wire defines for these commands.
func mirrorReply(reply wire.Reply, refusal *wire.Refusal, err error) (wire.Reply, error) {
	for _, code := range []wire.ErrorCode{wire.ErrMirrorNotFound, wire.ErrMirrorExists, wire.ErrMirrorConflict, wire.ErrMirrorSource} {
		if !errors.Is(err, code) {
			continue
		}
		_, reason := command.Describe(code)
		if refused, ok := errors.AsType[*wire.Refusal](err); ok {
			reason = refused.Reason
		}
		*refusal = wire.Refusal{Code: code, Reason: reason}
		return reply, nil
	}
	return replyOrRefusal(reply, refusal, err)
}

// authorizeCluster catches up with the metadata leader, because mirror operations are not authorized again when they are applied.
func (a mirrorAdmin) authorizeCluster(actions ...metadata.Action) error {
	if !a.SyncCatalog() {
		return wire.ErrTransientNotAccepted
	}
	for _, action := range actions {
		if err := (caller{a.c, a.Catalog, a.user}).cluster(action); err != nil {
			return err
		}
	}
	if !a.Catalog.Supports(metadata.Mirrors) {
		return command.Refusef(wire.ErrFeatureUnavailable, "mirroring %s", metadata.NeedsUpgrade)
	}
	return nil
}

func (a mirrorAdmin) authorizeChange(name string, willCopyACLs bool) error {
	if !a.SyncCatalog() { // the actions depend on the current mirror
		return wire.ErrTransientNotAccepted
	}
	return a.authorizeCluster(MirrorChangeActions(a.Catalog, name, willCopyACLs)...)
}

// MirrorChangeActions includes the permission to manage ACLs if the mirror copies them before or after the change.
func MirrorChangeActions(cat *metadata.Catalog, name string, willCopyACLs bool) []metadata.Action {
	actions := []metadata.Action{metadata.ActionManageServers, metadata.ActionCreateStream}
	if m := cat.Mirror(name); willCopyACLs || m != nil && m.ACLs {
		return append(actions, metadata.ActionManageUsers)
	}
	return actions
}

func (a mirrorAdmin) getMirrors(ctx context.Context, name string) ([]wire.MirrorStatus, error) {
	if err := a.authorizeCluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	if name != "" {
		return oneMirror(a.service.Status(ctx, name))
	}
	// The requests run concurrently, so that the waits for unreachable sources do not add up.
	mirrors := a.Catalog.Mirrors()
	statuses, errs := make([]*wire.MirrorStatus, len(mirrors)), make([]error, len(mirrors))
	var requests sync.WaitGroup
	for i, m := range mirrors {
		requests.Go(func() { statuses[i], errs[i] = a.service.Status(ctx, m.Name) })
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
	return list, nil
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

func oneMirror(status *wire.MirrorStatus, err error) ([]wire.MirrorStatus, error) {
	if err != nil {
		return nil, err
	}
	return []wire.MirrorStatus{*status}, nil
}

func (a mirrorAdmin) putMirror(ctx context.Context, q *wire.PutMirror) error {
	s := q.Settings
	if err := a.authorizeChange(s.Name, s.ACLs); err != nil {
		return err
	}
	operation, put := "UpdateMirror", a.service.Update
	if q.Create {
		operation, put = "CreateMirror", a.service.Create
	}
	const tiering = metadata.KafkaRemoteStorage
	err := a.c.b.PrepareTiering(ctx, wire.Options{{Key: tiering, Value: wire.StringValue(s.Configs[tiering])}})
	if err == nil {
		err = put(ctx, s)
	}
	a.recordChange(err, operation, "mirror", s.Name, "profile", s.Profile, "bootstrap", s.Bootstrap, "topics", s.Topics,
		"exclude_topics", s.ExcludeTopics, "groups", s.Groups, "exclude_groups", s.ExcludeGroups, "configs", s.Configs, "rate", s.Rate,
		"forward", s.Forward, "acls", s.ACLs)
	return err
}

func (a mirrorAdmin) controlMirror(ctx context.Context, q *wire.ControlMirror) (result []wire.MirrorStatus, err error) {
	if err := a.authorizeChange(q.Name, false); err != nil {
		return nil, err
	}
	if err := checkMirrorOptions(q); err != nil {
		return nil, err
	}
	switch q.Action {
	case wire.MirrorPause:
		err = a.service.Pause(ctx, q.Name)
		a.recordChange(err, "PauseMirror", "mirror", q.Name)
	case wire.MirrorDelete:
		err = a.service.Delete(ctx, q.Name)
		a.recordChange(err, "DeleteMirror", "mirror", q.Name)
	case wire.MirrorResume:
		err = a.service.Resume(ctx, q.Name, q.Topics, q.AcceptGaps)
		a.recordChange(err, "ResumeMirror", "mirror", q.Name, "accept_gaps", q.AcceptGaps, "topics", q.Topics)
	case wire.MirrorPromote:
		result, err = oneMirror(a.service.Promote(ctx, q))
		a.recordChange(err, "PromoteMirror", "mirror", q.Name, "deny_writes", q.DenyWrites, "force", q.Force, "topics", q.Topics)
	case wire.MirrorFailover:
		result, err = oneMirror(a.service.Failover(ctx, q.Name, q.Topics))
		a.recordChange(err, "FailOverMirror", "mirror", q.Name, "topics", q.Topics)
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
func (a mirrorAdmin) verifyMirror(ctx context.Context, q *wire.VerifyMirror, into *wire.MirrorVerification) error {
	if err := a.authorizeCluster(metadata.ActionReadServers); err != nil {
		return err
	}
	if err := a.Authorize(metadata.ActionPoll, a.Catalog.KafkaTopicResource(q.Topic)); err != nil {
		return err
	}
	result, err := a.service.Verify(ctx, q.Name, q.Topic, q.Partition, q.From)
	if err == nil {
		*into = *result
	}
	return err
}

// recordChange writes the audit log and the node's log. Only a refusal proves that nothing has changed, so the outcome after any other
// error, such as a disconnect, is audited as unknown.
func (a mirrorAdmin) recordChange(err error, operation string, details ...any) {
	if _, refused := errors.AsType[*wire.Refusal](err); err != nil && !refused {
		err = wire.ErrTransientNotCommitted
	}
	a.c.audit.change(err, 0, a.user, operation, metadata.ClusterResource(), details...)
	if err == nil {
		who := []any{"user", a.c.b.userName(a.user), "address", a.c.peer.Address.String(), "command", operation}
		a.c.b.cfg.Logger.Info("metadata changed", append(who, details...)...)
	}
}
