package broker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// adminAccess is accessWith for the methods that check their feature themselves, and refuse with the reason.
func (c *Conn) adminAccess() (*Access, error) {
	_ = (&KafkaConn{c: c}).awaitVersion()
	return c.Access()
}

// aclCommand answers 9060 to 9063.
func aclCommand(c *Conn, _ *binding, q wire.Request) (wire.Reply, error) {
	a, err := c.adminAccess()
	if err != nil {
		return nil, err
	}
	change := new(wire.AccessChange)
	switch q := q.(type) {
	case *wire.ListACLs:
		page := new(wire.ACLs)
		return replyOrRefusal(page, &page.Refusal, a.pageACLs(q, page))
	case *wire.CheckAccess:
		decision := new(wire.AccessDecision)
		return replyOrRefusal(decision, &decision.Refusal, a.checkAccess(q, decision))
	case *wire.CreateACLs:
		change.Count, err = a.createWireACLs(q)
	case *wire.DeleteACLs:
		change.Count, err = a.deleteWireACLs(q)
	}
	return replyOrRefusal(change, &change.Refusal, err)
}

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

func (a *Access) pageACLs(q *wire.ListACLs, reply *wire.ACLs) error {
	if err := a.authorizeACLs(metadata.ActionReadUsers); err != nil {
		return err
	}
	filter, err := acl.ParseFilter(q.Filter)
	if err != nil {
		return invalidAccessRequest(err)
	}
	var bindings []acl.Binding
	bindings, reply.Total, reply.Next, err = aclList.page(a.Catalog.ACLs().Filter(filter), q.Page)
	for _, b := range bindings {
		reply.ACLs = append(reply.ACLs, b.Wire())
	}
	return err
}

// createWireACLs returns the number of ACLs that did not exist when the request arrived.
func (a *Access) createWireACLs(q *wire.CreateACLs) (uint32, error) {
	if err := a.authorizeACLs(metadata.ActionManageUsers); err != nil {
		return 0, err
	}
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
			return 0, invalidAccessRequest(err)
		}
		if bindings[i] = b; !a.Catalog.ACLs().Contains(b) {
			added[b] = true
		}
	}
	if a.Catalog.ACLs().Len()+len(added) > acl.MaxBindings {
		return 0, errTooManyACLs
	}
	if q.Lenient { // an import leaves a mirror's copies as they are
		bindings = slices.DeleteFunc(bindings, func(b acl.Binding) bool { return a.Catalog.ACLs().OriginOf(b) != 0 })
	}
	if !q.DryRun {
		if err := a.CreateACLs(a.c.ctx, bindings); err != nil {
			return 0, err
		}
	}
	return uint32(len(added)), nil
}

func (a *Access) deleteWireACLs(q *wire.DeleteACLs) (uint32, error) {
	filters := make([]acl.Filter, len(q.Filters))
	for i, given := range q.Filters {
		var err error
		if filters[i], err = acl.ParseFilter(given); err != nil {
			return 0, invalidAccessRequest(err)
		}
	}
	selected, err := a.DeleteACLs(a.c.ctx, filters)
	deleted := map[acl.Binding]bool{} // several filters may select one binding
	for _, b := range slices.Concat(selected...) {
		deleted[b] = true
	}
	return uint32(len(deleted)), err
}
