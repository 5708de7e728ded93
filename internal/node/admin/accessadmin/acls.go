package accessadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) registerACLs() {
	s.cfg.Broker.Register(broker.Command{
		Run: broker.Handle(pageACLs), ActiveLogin: true, Authorize: authorizeACLRead,
		Explain: handler.Coarse, Refusal: broker.RefuseWith(func(r *wire.ACLs, why wire.Refusal) { r.Refusal = why }),
	}, broker.Command{
		Run: broker.Handle(s.checkAccess), ActiveLogin: true, Authorize: authorizeACLRead,
		Explain: handler.Coarse, Refusal: broker.RefuseWith(func(r *wire.AccessDecision, why wire.Refusal) { r.Refusal = why }),
	}, broker.Command{
		Run: broker.Handle(s.createWireACLs), ActiveLogin: true, Authorize: authorizeACLChange,
		Explain: handler.Coarse, Refusal: refuseAccessChange,
	}, broker.Command{
		Run: broker.Handle(s.deleteWireACLs), ActiveLogin: true, Authorize: broker.ByHandler,
		Explain: handler.Coarse, Refusal: refuseAccessChange,
	})
}

var refuseAccessChange = broker.RefuseWith(func(r *wire.AccessChange, why wire.Refusal) { r.Refusal = why })

var aclList = accessList[acl.Binding]{
	names: func(b acl.Binding) [3]string { return [3]string{b.Name, b.Principal, b.Host} },
	compare: func(a, b acl.Binding) int { // the order of acl.Set.All
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Pattern, b.Pattern), strings.Compare(a.Name, b.Name),
			strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation),
			cmp.Compare(a.Permission, b.Permission))
	},
	encode: func(b acl.Binding) []byte { return (&wire.ListACLs{Filter: b.Wire()}).Append(nil) },
	decode: func(key []byte) (acl.Binding, error) {
		var q wire.ListACLs
		if err := q.Decode(key); err != nil {
			return acl.Binding{}, err
		}
		return acl.ParseBinding(q.Filter)
	},
}

func pageACLs(_ context.Context, a *broker.Access, q *wire.ListACLs) (wire.Reply, error) {
	filter, err := acl.ParseFilter(q.Filter)
	if err != nil {
		return nil, invalidAccessRequest(err)
	}
	bindings, total, next, err := aclList.page(a.Catalog.ACLs().Filter(filter), q.Page)
	reply := &wire.ACLs{Total: total, Next: next}
	for _, b := range bindings {
		reply.ACLs = append(reply.ACLs, b.Wire())
	}
	return reply, err
}

// MatchesGroups returns [Config.MatchesGroups].
func (s *Service) MatchesGroups() bool { return s.cfg.MatchesGroups }

var errNoGroupsClaim = errors.New("ACLs of groups match nobody until a trusted issuer names a claim: " +
	"set groups_claim in http.jwt.trusted_issuers on every node")

// checkMatchable returns the reason why a valid binding would decide no request on this node.
func (s *Service) checkMatchable(b acl.Binding) error {
	err := b.Unmatchable()
	if err == nil && strings.HasPrefix(b.Principal, acl.GroupPrefix) && !s.cfg.MatchesGroups {
		return errNoGroupsClaim
	}
	return err
}

// createWireACLs returns the number of ACLs that did not exist when the request arrived.
func (s *Service) createWireACLs(ctx context.Context, a *broker.Access, q *wire.CreateACLs) (wire.Reply, error) {
	bindings := make([]acl.Binding, 0, len(q.ACLs))
	added := map[acl.Binding]bool{}
	var skipped []string // topics
	for i, given := range q.ACLs {
		b, err := acl.ParseBinding(given)
		if err == nil && !q.Lenient {
			err = s.checkMatchable(b)
		}
		if err != nil && len(q.ACLs) > 1 {
			err = fmt.Errorf("ACL %d: %w", i+1, err)
		}
		if err != nil {
			return nil, invalidAccessRequest(err)
		}
		isNew := !a.Catalog.ACLs().Contains(b)
		if isNew && q.SkipPromotionDenies && a.Catalog.LocksOriginal(b) {
			skipped = append(skipped, b.Name)
		} else if bindings = append(bindings, b); isNew {
			added[b] = true
		}
	}
	if a.Catalog.ACLs().Len()+len(added) > acl.MaxBindings {
		return nil, errTooManyACLs
	}
	if q.Lenient { // an import leaves a mirror's copies as they are
		bindings = slices.DeleteFunc(bindings, func(b acl.Binding) bool { return a.Catalog.ACLs().OriginOf(b) != 0 })
	}
	if !q.DryRun {
		if err := s.CreateACLs(ctx, a, bindings); err != nil {
			return nil, err
		}
	}
	reply := &wire.AccessChange{Count: uint32(len(added)), Skipped: uint32(len(skipped))}
	if len(skipped) > 0 {
		reply.Note = "skipped the deny of Write for User:*, which would stop the producers of these promoted topics: " +
			strings.Join(skipped, ", ")
	}
	return reply, nil
}

func (s *Service) deleteWireACLs(ctx context.Context, a *broker.Access, q *wire.DeleteACLs) (wire.Reply, error) {
	filters := make([]acl.Filter, len(q.Filters))
	for i, given := range q.Filters {
		var err error
		if filters[i], err = acl.ParseFilter(given); err != nil {
			return nil, invalidAccessRequest(err)
		}
	}
	selected, err := s.DeleteACLs(ctx, a, filters)
	deleted := map[acl.Binding]bool{} // several filters may select one binding
	for _, b := range slices.Concat(selected...) {
		deleted[b] = true
	}
	return &wire.AccessChange{Count: uint32(len(deleted))}, err
}

var (
	errTooManyACLs    = command.Refusef(command.ErrTooManyACLs, "a cluster can have at most %d ACLs", acl.MaxBindings)
	errLargeACLChange = command.Refusef(command.ErrTooManyACLs,
		"one request can create or delete at most %d MiB of ACLs: split it", metadata.MaxACLBytes>>20)
	errLargeACLDeletion = command.Refusef(command.ErrTooManyACLs,
		"the filters select more than %d MiB of ACLs, or too many of them name neither a user nor an exact resource: split the request",
		metadata.MaxACLBytes>>20)
)

// authorizeACLs catches up with the metadata leader, so that a list includes every acknowledged change, and authorizes an action.
func authorizeACLs(a *broker.Access, action metadata.Action) error {
	if !a.SyncCatalog() {
		return wire.ErrTransientNotAccepted
	}
	return a.RequireCluster(action)
}

func authorizeACLRead(a *broker.Access) error { return authorizeACLs(a, metadata.ActionReadUsers) }

func authorizeACLChange(a *broker.Access) error { return authorizeACLs(a, metadata.ActionManageUsers) }

// ListACLs returns the ACLs that a filter selects, sorted by resource.
func (s *Service) ListACLs(a *broker.Access, filter acl.Filter) ([]acl.Binding, error) {
	if err := authorizeACLRead(a); err != nil {
		return nil, err
	}
	if err := checkFilter(filter); err != nil {
		return nil, err
	}
	return slices.Collect(a.Catalog.ACLs().Filter(filter)), nil
}

func checkFilter(f acl.Filter) error {
	if err := f.Validate(); err != nil {
		return command.Refusef(command.ErrInvalidACL, "%v", err)
	}
	if !utf8.ValidString(f.Name) || !utf8.ValidString(f.Principal) || !utf8.ValidString(f.Host) {
		return command.Refusef(command.ErrInvalidACL, "the resource name, principal and host of a filter must be UTF-8")
	}
	return nil
}

// CreateACLs adds all bindings or none. Those that exist are no error. Without bindings it only authorizes the user.
func (s *Service) CreateACLs(ctx context.Context, a *broker.Access, bindings []acl.Binding) error {
	if err := authorizeACLChange(a); err != nil || len(bindings) == 0 {
		return err
	}
	for _, b := range bindings {
		if err := b.Validate(); err != nil {
			return command.Refusef(command.ErrInvalidACL, "%v", err)
		}
	}
	body := (&metadata.CreateACLs{Actor: a.Actor(), Bindings: bindings}).Append(nil)
	if len(body) > metadata.MaxACLBytes {
		return errLargeACLChange
	}
	res, err := a.Commit(ctx, metadata.OpCreateACLs, body)
	auditList(a, err, res.Index, "CreateACLs", "acls", bindings)
	if errors.Is(err, command.ErrTooManyACLs) {
		return errTooManyACLs
	} else if err == nil {
		logList(a, res.Index, "CreateACLs", "acls", bindings)
	}
	return err
}

// DeleteACLs deletes the ACLs that any filter selects, and returns them for each filter. Without filters it only authorizes the user.
func (s *Service) DeleteACLs(ctx context.Context, a *broker.Access, filters []acl.Filter) ([][]acl.Binding, error) {
	if err := authorizeACLChange(a); err != nil || len(filters) == 0 {
		return nil, err
	}
	for _, f := range filters {
		if err := checkFilter(f); err != nil {
			return nil, err
		}
	}
	body := (&metadata.DeleteACLs{Actor: a.Actor(), Filters: filters}).Append(nil)
	if len(body) > metadata.MaxACLBytes {
		return nil, errLargeACLChange
	}
	res, err := a.Commit(ctx, metadata.OpDeleteACLs, body)
	if errors.Is(err, command.ErrTooManyACLs) {
		return nil, errLargeACLDeletion
	} else if err != nil {
		auditList(a, err, res.Index, "DeleteACLs", "filters", filters)
		return nil, err
	}
	deleted, err := metadata.DeletedACLs(res.Payload)
	if err != nil || len(deleted) != len(filters) {
		return nil, wire.ErrTransientNotCommitted
	}
	all := slices.Concat(deleted...)
	if len(all) == 0 { // an earlier attempt, whose recorded outcome is unknown, may have deleted them
		auditList(a, nil, res.Index, "DeleteACLs", "filters", filters)
	}
	auditList(a, nil, res.Index, "DeleteACLs", "acls", all)
	logList(a, res.Index, "DeleteACLs", "acls", all)
	return deleted, nil
}
