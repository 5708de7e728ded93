package handler

import (
	"net/netip"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Asker is the user for whom a node selects warnings. It is sent between nodes as JSON.
type Asker struct {
	User    uint32
	Address netip.Addr
	Groups  acl.Groups `json:",omitzero"`
}

// AskerOf returns the user of a request.
func AskerOf(a *broker.Access) *Asker {
	return &Asker{a.User(), a.Subject().Address, a.Subject().Groups}
}

// Viewer decides what a user may see. Its denials are not audited, like those of any listing.
type Viewer struct {
	Catalog *metadata.Catalog
	Subject metadata.Subject
}

// Viewer returns the user's view of a catalog.
func (a Asker) Viewer(cat *metadata.Catalog) Viewer {
	return Viewer{cat, metadata.Subject{User: a.User, Address: a.Address, Groups: a.Groups}}
}

// MayTopic is false for a nil topic.
func (v Viewer) MayTopic(action metadata.Action, t *metadata.Topic) bool {
	return t != nil && v.Catalog.Authorize(v.Subject, action, metadata.TopicResource(t)).Allowed()
}
