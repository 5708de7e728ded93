package accessadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

// accessQuestion is a valid [wire.CheckAccess].
type accessQuestion struct {
	address   netip.Addr
	groups    acl.Groups
	operation acl.Operation
	resource  acl.Resource
}

func parseAccessQuestion(q *wire.CheckAccess) (p accessQuestion, err error) {
	p.address, p.resource.Name = netip.IPv4Unspecified(), q.Name // no client has this address
	if q.Host != "" {
		if p.address, err = netip.ParseAddr(q.Host); err != nil {
			return p, fmt.Errorf("host %q is not an IP address", q.Host)
		}
	}
	if q.Groups != "" {
		p.groups, err = acl.NewGroups(strings.Split(q.Groups, "\n")...)
		if err != nil {
			return p, err
		}
	}
	if p.operation, err = acl.ParseOperation(q.Operation); err != nil {
		return p, err
	}
	if p.resource.Type, err = acl.ParseResourceType(q.ResourceType); err != nil {
		return p, err
	}
	switch operations := p.resource.Type.Operations(); {
	case q.User == "":
		return p, errors.New("the user name is empty")
	case operations == nil:
		return p, fmt.Errorf("there are no resources of the type %v", p.resource.Type)
	case !slices.Contains(operations, p.operation):
		return p, fmt.Errorf("%v is no single operation on a %v: use one of %v", p.operation, p.resource.Type, operations)
	case p.resource.Type == acl.Cluster:
		if p.resource.Name = cmp.Or(q.Name, acl.ClusterName); p.resource.Name != acl.ClusterName {
			return p, fmt.Errorf("the cluster resource is named %s, not %q", acl.ClusterName, q.Name)
		}
	case q.Name == "":
		return p, errors.New("the resource name is empty")
	}
	return p, nil
}

// checkAccess explains the decision that a user would get. It records no denial for that user.
func (s *Service) checkAccess(_ context.Context, a *broker.Access, q *wire.CheckAccess) (wire.Reply, error) {
	p, err := parseAccessQuestion(q)
	if err != nil {
		return nil, invalidAccessRequest(err)
	}
	e := a.Catalog.Explain(q.User, p.groups, p.address, p.operation, p.resource)
	reply := &wire.AccessDecision{Allowed: e.Decision.Allowed(), Reason: e.Rule, Notes: e.Notes}
	if e.Decision.ACL != nil {
		reply.ACL = new(e.Decision.ACL.Wire())
	}
	if err := acl.CheckTopicName(q.Name); err != nil && p.resource.Type == acl.Topic {
		reply.Notes = append(reply.Notes, err.Error())
	}
	if q.Groups != "" && !s.cfg.MatchesGroups {
		reply.Notes = append(reply.Notes, errNoGroupsClaim.Error())
	}
	principals := map[string]bool{acl.UserPrefix + q.User: true, acl.UserPrefix + acl.Wildcard: true}
	for _, name := range p.groups.Names() {
		principals[acl.GroupPrefix+name] = true
	}
	var byHost, byGroup bool
	for b := range a.Catalog.ACLs().Filter(acl.Filter{Type: p.resource.Type, Pattern: acl.Match, Name: p.resource.Name}) {
		byHost = byHost || b.Host != acl.Wildcard && principals[b.Principal]
		byGroup = byGroup || strings.HasPrefix(b.Principal, acl.GroupPrefix)
	}
	if byHost && q.Host == "" {
		reply.Notes = append(reply.Notes, "some ACLs of this resource apply only to certain hosts; name a host to include them")
	}
	if byGroup && q.Groups == "" && s.cfg.MatchesGroups {
		reply.Notes = append(reply.Notes, "some ACLs of this resource apply to groups, which only a token has; name the user's to include them")
	}
	return reply, nil
}
