package coordinator

import (
	"bytes"
	"testing"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

func TestAssignmentFollowsTheGroupsOfAToken(t *testing.T) {
	r := newConsumerRig(t)
	readers, _ := acl.NewGroups("readers")
	others, _ := acl.NewGroups("others")
	r.catalog.readers = readers
	a, b := r.consumer("a"), r.consumer("b")
	for _, c := range []*consumer{a, b} {
		c.groups = readers
		c.Assignor = "range"
	}
	a.want("2: t0 t1 t2 t3")
	b.want("3:")
	a.want("2: t0 t1")
	a.want("3: t0 t1")
	b.want("3: t2 t3")

	// The new leader does not know the groups of b when a's heartbeat arrives.
	r.failover()
	a.want("3: t0 t1")
	r.changeCatalog(func(*testCatalog) {})
	a.want("3: t0 t1")
	b.want("3: t2 t3")

	b.groups = others
	b.want("3:")
	b.want("4:")
	a.want("4: t0 t1 t2 t3")
}

func TestGroupsOfATokenAreNotLogged(t *testing.T) {
	groups, _ := acl.NewGroups("readers")
	var m ConsumerMember
	m.setCaller(Caller{Groups: groups})
	if bytes.Contains(appendConsumer(nil, &m), []byte("readers")) {
		t.Error("the record has the group's name")
	}
}
