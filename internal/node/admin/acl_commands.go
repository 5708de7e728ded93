package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) registerACLs() {
	s.cfg.Broker.Register(broker.Command{
		Run: broker.Handle(pageACLs), ActiveLogin: true, Authorize: authorizeACLRead,
		Explain: coarse, Refusal: broker.RefuseWith(func(r *wire.ACLs, why wire.Refusal) { r.Refusal = why }),
	}, broker.Command{
		Run: broker.Handle(checkAccess), ActiveLogin: true, Authorize: authorizeACLRead,
		Explain: coarse, Refusal: broker.RefuseWith(func(r *wire.AccessDecision, why wire.Refusal) { r.Refusal = why }),
	}, broker.Command{
		Run: broker.Handle(s.createWireACLs), ActiveLogin: true, Authorize: authorizeACLChange, Explain: coarse, Refusal: refuseAccessChange,
	}, broker.Command{
		Run: broker.Handle(s.deleteWireACLs), ActiveLogin: true, Authorize: broker.ByHandler, Explain: coarse, Refusal: refuseAccessChange,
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

// createWireACLs returns the number of ACLs that did not exist when the request arrived.
func (s *Service) createWireACLs(ctx context.Context, a *broker.Access, q *wire.CreateACLs) (wire.Reply, error) {
	bindings := make([]acl.Binding, len(q.ACLs))
	added := map[acl.Binding]bool{}
	for i, given := range q.ACLs {
		b, err := acl.ParseBinding(given)
		if err == nil && !q.Lenient {
			err = b.Unmatchable()
		}
		if err != nil && len(q.ACLs) > 1 {
			err = fmt.Errorf("ACL %d: %w", i+1, err)
		}
		if err != nil {
			return nil, invalidAccessRequest(err)
		}
		if bindings[i] = b; !a.Catalog.ACLs().Contains(b) {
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
	return &wire.AccessChange{Count: uint32(len(added))}, nil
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
