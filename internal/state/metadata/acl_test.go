package metadata

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/wire"
)

// parseACL reads "deny alice read topic shop.orders [host]". A name that ends in "..." is a prefix.
func parseACL(text string) acl.Binding {
	f := append(strings.Fields(text), acl.Wildcard)
	b := acl.Binding{Principal: acl.UserPrefix + f[1], Pattern: acl.Literal, Name: f[4], Host: f[5]}
	if strings.HasPrefix(f[1], acl.GroupPrefix) {
		b.Principal = f[1]
	}
	b.Permission, _ = acl.ParsePermission(f[0])
	b.Operation, _ = acl.ParseOperation(f[2])
	b.Type, _ = acl.ParseResourceType(f[3])
	if prefix, ok := strings.CutSuffix(b.Name, "..."); ok {
		b.Pattern, b.Name = acl.Prefixed, prefix
	}
	return b
}

func (r *rig) createACLs(by uint32, bindings ...acl.Binding) Result {
	return r.do(&Command{Operation: OpCreateACLs, Body: (&CreateACLs{Actor: r.actor(by), Bindings: bindings}).Append(nil)})
}

func (r *rig) deleteACLs(by uint32, filters ...acl.Filter) Result {
	return r.do(&Command{Operation: OpDeleteACLs, Body: (&DeleteACLs{Actor: r.actor(by), Filters: filters}).Append(nil)})
}

func (r *rig) addACLs(texts ...string) {
	r.t.Helper()
	var bindings []acl.Binding
	for _, text := range texts {
		bindings = append(bindings, parseACL(text))
	}
	check(r.t, r.createACLs(RootUser, bindings...), "")
}

// The users of newACLRig.
const (
	bareUser    = 1 // without permissions
	managerUser = 2 // manages all streams
	readerUser  = 3 // reads all topics
)

var shopStream, ordersTopic = wire.Name("shop"), wire.Name("orders")

// newACLRig has the topic shop/orders with the group billing, and the stream other.
func newACLRig(t testing.TB) (*rig, *client) {
	r, root := newRig(t, Config{})
	check(t, r.do(&Command{Operation: OpRaiseVersion, Body: (&RaiseVersion{Newest}).Append(nil)}), "")
	root.must(&wire.CreateStream{Name: "shop"})
	root.must(&wire.CreateStream{Name: "other"})
	root.must(&wire.CreateTopic{Stream: shopStream, Name: "orders", PartitionsCount: 2})
	root.must(&wire.CreateConsumerGroup{Stream: shopStream, Topic: ordersTopic, Name: "billing"})
	root.must(&wire.CreateUser{Username: "bare"})
	root.must(&wire.CreateUser{Username: "manager", Permissions: &wire.Permissions{Global: wire.GlobalPermissions{ManageStreams: true}}})
	root.must(&wire.CreateUser{Username: "reader", Permissions: &wire.Permissions{Global: wire.GlobalPermissions{ReadTopics: true}}})
	return r, root
}

func TestGroupIDHasTheACLsOfItsName(t *testing.T) {
	topic := new(Topic).WithGroups([]wire.Group{{ID: 0, Name: "billing"}})
	for kind, want := range map[wire.ConsumerKind]string{
		wire.ConsumerSingle: "", wire.ConsumerGroup: "billing", wire.ConsumerExternalGroup: "billing",
	} {
		if got := ConsumerResource(topic, wire.Consumer{Kind: kind, ID: wire.ID(0)}); got.Name != want || got.Unnamed != (want == "") {
			t.Errorf("kind %d: got %+v, want the name %q", kind, got, want)
		}
	}
}

func TestAuthorize(t *testing.T) {
	topic := Resource{acl.Resource{Type: acl.Topic, Name: "shop.orders"}, 0, 0}
	numbered := Resource{acl.Resource{Type: acl.Group, Unnamed: true}, 0, 0}
	member, group := Action{Operation: acl.Read}, GroupResource("g")
	for _, c := range []struct {
		acl      string
		user     uint32
		action   Action
		resource Resource
		want     Reason
	}{
		{"allow * all topic *", NoUser, ActionPoll, topic, Inactive},
		{"deny * all topic *", RootUser, ActionPoll, topic, ByRoot},
		{"deny * read topic shop...", readerUser, ActionPoll, topic, DeniedByACL},
		{"deny * write topic shop...", readerUser, ActionPoll, topic, ByPermission},
		{"allow bare read topic shop.orders", bareUser, ActionPoll, topic, ByACL},
		{"allow bare read topic orders", bareUser, ActionPoll, topic, NoMatch},
		{"allow bare all topic *", bareUser, ActionCreateStream, AllStreams(), NoMatch},
		{"", bareUser, member, group, ByOwnership},
		{"allow bare read topic *", bareUser, member, group, NoMatch}, // a topic's ACL opens no group
		{"allow bare read group *", readerUser, member, group, ByOwnership},
		{"allow bare read group g", readerUser, member, group, Claimed},
		{"allow bare read group g", managerUser, member, group, ByOwnership},
		{"allow bare read group g", bareUser, member, group, ByACL},
		{"allow bare write transactional_id t...", readerUser, Action{Operation: acl.Write}, TransactionResource("tx"), Claimed},
		{"allow bare read group g", bareUser, ActionPoll, numbered, NoMatch},
		{"allow bare read group *", bareUser, ActionPoll, numbered, ByACL},
		{"allow bare read group g", readerUser, ActionPoll, numbered, ByPermission},
		{"deny reader read group g", readerUser, ActionPoll, numbered, DeniedByACL},
	} {
		r, _ := newACLRig(t)
		if c.acl != "" {
			r.addACLs(c.acl)
		}
		if d := r.m.Catalog().Authorize(Subject{User: c.user}, c.action, c.resource); d.Reason != c.want {
			t.Errorf("%q, user %d on %v: %v, want %v", c.acl, c.user, c.resource, d, Decision{c.want, new(acl.Binding)})
		}
	}
}

func TestACLsAreStoredAndDeleted(t *testing.T) {
	r, root := newACLRig(t)
	mirrored := parseACL("allow ghost read topic shop... 10.0.0.1")
	mirrored.Origin = 3
	all := []acl.Binding{parseACL("deny bare all topic shop.orders"), mirrored, parseACL("allow bare alter cluster kafka-cluster")}
	checkCode(t, r.createACLs(managerUser, all...), wire.ErrUnauthorized)
	checkCode(t, r.createACLs(RootUser, all...), 0)
	checkCode(t, r.createACLs(RootUser, acl.Binding{}), wire.ErrInvalidCommand)
	root.must(&wire.DeleteStream{Stream: shopStream}) // ACLs outlive their topic
	backup, err := ReadBackup(r.m.Catalog().Backup())
	if err != nil {
		t.Fatal(err)
	}
	ordinary := slices.Clone(all)
	ordinary[1].Origin = 0 // a backup has no mirrors
	for cat, want := range map[*Catalog][]acl.Binding{r.checkRestorable().Catalog(): all, backup: ordinary} {
		if got := slices.Collect(cat.ACLs().All()); !slices.Equal(got, want) {
			t.Errorf("restored %v", got)
		}
	}
	checkCode(t, r.deleteACLs(managerUser, acl.Filter{}), wire.ErrUnauthorized)
	res := r.deleteACLs(bareUser, acl.Filter{Name: "none"}, acl.Filter{Pattern: acl.Match, Name: "shop.orders"})
	if got, err := DeletedACLs(res.Payload); err != nil || len(got) != 2 || len(got[0]) != 0 || !slices.Equal(got[1], all[:2]) {
		t.Errorf("deleted %v, %v", got, err)
	}
	if n := r.m.Catalog().ACLs().Len(); n != 1 {
		t.Errorf("%d ACLs are left", n)
	}
}

// manyACLs returns literal and prefixed ACLs of a thousand users, one of which is "bare".
func manyACLs(count int) (all []acl.Binding) {
	for i := range count {
		b := acl.Binding{
			Type: acl.Topic, Pattern: acl.Literal + acl.PatternType(i/1000%2), Name: fmt.Sprint("topic-", i),
			Principal: fmt.Sprint("User:user-", i%1000), Host: "*", Operation: acl.Write, Permission: acl.Allow,
		}
		if i%1000 == 0 {
			b.Principal = "User:bare"
		}
		all = append(all, b)
	}
	return all
}

func TestLimitOfACLs(t *testing.T) {
	testrace.SkipSequential(t)
	r, _ := newACLRig(t)
	all := manyACLs(acl.MaxBindings + 1)
	last := all[acl.MaxBindings-1:]
	checkCode(t, r.createACLs(RootUser, all[:acl.MaxBindings-1]...), 0)
	checkCode(t, r.createACLs(RootUser, last...), command.ErrTooManyACLs)
	if r.m.Catalog().ACLs().Contains(last[0]) {
		t.Error("a refused request added an ACL")
	}
	checkCode(t, r.createACLs(RootUser, last[0], all[0]), 0)
	checkCode(t, r.createACLs(RootUser, last[1]), command.ErrTooManyACLs)
	checkCode(t, r.deleteACLs(RootUser, make([]acl.Filter, 10)...), command.ErrTooManyACLs) // the reply would list all ten times

	// Every node applies the filters while all other changes wait, so their work is limited even if they match nothing.
	checkCode(t, r.deleteACLs(RootUser, slices.Repeat([]acl.Filter{{Host: "10.0.0.1"}}, 200)...), command.ErrTooManyACLs)
	checkCode(t, r.deleteACLs(RootUser, slices.Repeat([]acl.Filter{{Principal: "User:bare"}}, 200)...), 0)
	if n := r.m.Catalog().ACLs().Len(); n != acl.MaxBindings-acl.MaxBindings/1000 {
		t.Errorf("%d ACLs are left", n)
	}
}

func TestEntriesAreAuthorizedWithTheirAddress(t *testing.T) {
	r, _ := newACLRig(t)
	r.addACLs("deny manager delete topic shop... 10.0.0.1")
	manager := r.login(2, managerUser)
	purge := func(address string) Result {
		cmd := manager.command(wire.OpPurgeTopic, (&wire.PurgeTopic{Stream: shopStream, Topic: ordersTopic}).Append(nil))
		cmd.Address = netip.MustParseAddr(address)
		return r.do(cmd)
	}
	checkCode(t, purge("10.0.0.2"), 0)
	res := purge("10.0.0.1")
	checkCode(t, res, wire.ErrUnauthorized)
	forwarded := DecodeCheck(res.Denial.Append(nil))
	if forwarded.Action != ActionDeleteTopic || forwarded.Resource.Name != "shop.orders" || forwarded.Decision.ACL.Host != "10.0.0.1" {
		t.Errorf("denial %+v", forwarded)
	}
}

func TestACLsOnMetadataOperations(t *testing.T) {
	pin := func(name string) wire.Options {
		return wire.Options{{Key: OptKafkaName, Value: wire.StringValue(name)}}
	}
	create := func(stream, name string, o wire.Options) wire.Request {
		return &wire.CreateTopic{Stream: wire.Name(stream), Name: name, Options: o}
	}
	update := func(name string, o wire.Options) wire.Request {
		return &wire.UpdateTopic{Stream: shopStream, Topic: ordersTopic, Name: name, Options: o}
	}
	const secret, admin = "deny reader read topic shop.orders", "allow manager alter cluster kafka-cluster"
	remove, renameStream := &wire.DeleteTopic{Stream: shopStream, Topic: ordersTopic}, &wire.UpdateStream{Stream: shopStream, Name: "x"}
	for name, c := range map[string]struct {
		acls    []string
		user    uint32
		request wire.Request
		allowed bool
	}{
		"rename escapes a deny":    {[]string{secret}, managerUser, update("x", nil), false},
		"pin escapes a deny":       {[]string{secret}, managerUser, update("orders", pin("x")), false},
		"stream escapes a deny":    {[]string{secret}, managerUser, renameStream, false},
		"rename enters an allow":   {[]string{"allow bare read topic shop.x"}, managerUser, update("x", nil), false},
		"rename by an admin":       {[]string{secret, admin, "deny * all topic shop.x"}, managerUser, update("x", nil), true},
		"stream by an admin":       {[]string{secret, admin, "deny * read topic *"}, managerUser, renameStream, true},
		"rename within a prefix":   {[]string{"deny reader read topic shop..."}, managerUser, update("x", nil), true},
		"user escapes a deny":      {[]string{secret}, readerUser, &wire.UpdateUser{User: wire.Name("reader"), Username: new("free")}, false},
		"delete a stream":          {[]string{"deny * delete topic shop.orders"}, managerUser, &wire.DeleteStream{Stream: shopStream}, false},
		"purge a stream":           {[]string{"deny * delete topic shop.orders"}, managerUser, &wire.PurgeStream{Stream: shopStream}, false},
		"purge another stream":     {[]string{"deny * delete topic shop..."}, managerUser, &wire.PurgeStream{Stream: wire.Name("other")}, true},
		"stream by an ACL":         {[]string{"allow bare all topic *"}, bareUser, &wire.PurgeStream{Stream: shopStream}, false},
		"create by name":           {[]string{"allow bare create topic shop..."}, bareUser, create("shop", "x", nil), true},
		"create elsewhere":         {[]string{"allow bare create topic shop..."}, bareUser, create("other", "x", nil), false},
		"create elsewhere by pin":  {[]string{"allow bare create topic shop..."}, bareUser, create("other", "x", pin("shop.x")), false},
		"create a denied pin":      {[]string{"deny * create topic x"}, managerUser, create("shop", "x", pin("x")), false},
		"create by the cluster":    {[]string{"allow bare create cluster kafka-cluster"}, bareUser, create("shop", "x", pin("x")), true},
		"create, cluster denied":   {[]string{"deny * create cluster kafka-cluster"}, managerUser, create("shop", "x", nil), false},
		"create around a deny":     {[]string{"deny manager all topic shop.x..."}, managerUser, create("shop", "x", pin("y")), false},
		"admin pins a denied name": {[]string{"deny reader all topic shop.x", admin}, managerUser, create("shop", "x", pin("y")), true},
		"pin within a deny":        {[]string{"deny reader all topic shop..."}, managerUser, create("shop", "x", pin("shop.y")), true},
		"pin leaves an allow":      {[]string{"allow bare read topic shop..."}, managerUser, create("shop", "x", pin("y")), true},
		"stream, cluster denied":   {[]string{"deny * delete cluster kafka-cluster"}, managerUser, &wire.DeleteStream{Stream: shopStream}, false},
		"purge, cluster denied":    {[]string{"deny * delete cluster kafka-cluster"}, managerUser, &wire.PurgeStream{Stream: shopStream}, true},
		"delete by the cluster":    {[]string{"allow bare all cluster kafka-cluster"}, bareUser, remove, true},
		"delete by the topic only": {[]string{"deny * all cluster kafka-cluster", "allow bare delete topic *"}, bareUser, remove, true},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := newACLRig(t)
			r.addACLs(c.acls...)
			user := r.login(2, c.user)
			before := r.m.Catalog()
			res := user.do(c.request)
			if c.allowed {
				checkCode(t, res, 0)
			} else if checkCode(t, res, wire.ErrUnauthorized); r.m.Catalog() != before || res.Denial == nil {
				t.Errorf("the catalog has changed, or the denial %v is missing", res.Denial)
			}
		})
	}
}

// Iggy clients address a topic by its stream and name, so a topic with another Kafka name must not take a denied place.
func TestOtherKafkaNamesDoNotEscapeDenies(t *testing.T) {
	r, _ := newACLRig(t)
	r.addACLs("deny manager read topic shop.secret", "deny manager read topic vault...")
	manager, other := r.login(2, managerUser), wire.Name("other")
	pin := func(name string) wire.Options {
		return wire.Options{{Key: OptKafkaName, Value: wire.StringValue(name)}}
	}
	manager.must(&wire.CreateTopic{Stream: shopStream, Name: "a", Options: pin("a")})
	manager.must(&wire.CreateTopic{Stream: other, Name: "b", Options: pin("shop.secret")})
	for name, q := range map[string]wire.Request{
		"rename a pinned topic": &wire.UpdateTopic{Stream: shopStream, Topic: wire.Name("a"), Name: "secret"},
		"rename its stream":     &wire.UpdateStream{Stream: other, Name: "vault"},
		"the name is taken":     &wire.CreateTopic{Stream: shopStream, Name: "secret"},
	} {
		if res := manager.do(q); res.Code() != wire.ErrUnauthorized {
			t.Errorf("%s: %v", name, res.Err)
		}
	}
	// A later deny does not freeze a topic that already has its names.
	r.addACLs("deny manager read topic shop.a")
	manager.must(&wire.UpdateTopic{Stream: shopStream, Topic: wire.Name("a"), Name: "a"})
}

func TestACLsRemoveMembers(t *testing.T) {
	for text, stays := range map[string]bool{
		"deny reader read topic shop.orders":       false,
		"deny reader read group billing":           false,
		"allow bare read group billing":            false,
		"deny reader read group billing 10.0.0.1":  true,
		"allow reader read group billing 10.0.0.1": true,
		"deny reader read group audit":             true,
	} {
		r, _ := newACLRig(t)
		reader, billing := r.login(2, readerUser), wire.Name("billing")
		reader.must(&wire.JoinConsumerGroup{Stream: shopStream, Topic: ordersTopic, Group: billing})
		r.addACLs(text)
		if got := r.checkRestorable().Catalog().Group(shopStream, ordersTopic, billing).MemberCount() == 1; got != stays {
			t.Errorf("%s: the member stays: %v", text, got)
		}
	}
}

// decisionUnderLoad returns a decision that an ACL allows among a number of them.
func decisionUnderLoad(t testing.TB, count int, cache *acl.Cache) func() {
	r, _ := newACLRig(t)
	check(t, r.createACLs(RootUser, append(manyACLs(count-1), parseACL("allow bare write topic shop..."))...), "")
	cat, who := r.m.Catalog(), Subject{User: bareUser, Address: netip.MustParseAddr("10.0.0.1"), Cache: cache}
	topic := cat.KafkaTopic("shop.orders")
	return func() {
		if !cat.Authorize(who, ActionSend, TopicResource(topic)).Allowed() {
			t.Fatal("denied")
		}
	}
}

func TestDecisionsDoNotAllocate(t *testing.T) {
	for _, cache := range []*acl.Cache{new(acl.Cache), nil} {
		if n := testalloc.PerRun(t, 100, decisionUnderLoad(t, 2000, cache)); n != 0 {
			t.Errorf("%v allocations with the cache %p", n, cache)
		}
	}
}

func BenchmarkAuthorize(b *testing.B) {
	for name, cache := range map[string]*acl.Cache{"cached": new(acl.Cache), "uncached": nil} {
		b.Run(name, func(b *testing.B) {
			decide := decisionUnderLoad(b, acl.MaxBindings, cache)
			b.ReportAllocs()
			for b.Loop() {
				decide()
			}
		})
	}
}
