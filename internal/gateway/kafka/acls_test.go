package kafka_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/aclprobe"
	"github.com/whippetmq/whippet/wire"
)

// tenant creates a user with global permissions, and logs it in.
func (n node) tenant(name string, global wire.GlobalPermissions) *rawConn {
	permissions := &wire.Permissions{Global: global}
	must(n.iggy().CreateUser(n.ctx, wire.CreateUser{Username: name, Password: "password", Status: wire.UserActive, Permissions: permissions}))
	c := n.dial()
	wantCode(n.t, "login", c.login(name, "password"), nil)
	return c
}

// rule returns an ACL for all hosts. A name other than the cluster's and the wildcard is a prefix.
func rule(permission acl.Permission, user string, op acl.Operation, kind acl.ResourceType, name string) acl.Binding {
	b := acl.Binding{
		Type: kind, Pattern: acl.Prefixed, Name: name, Principal: "User:" + user, Host: "*", Operation: op, Permission: permission,
	}
	if kind == acl.Cluster {
		b.Name = acl.ClusterName
	}
	if kind == acl.Cluster || name == acl.Wildcard {
		b.Pattern = acl.Literal
	}
	return b
}

func (c *rawConn) errors(req kmsg.Request) []int16 {
	return aclprobe.Errors(call[kmsg.Response](c, req))
}

func (c *rawConn) mustSucceed(req kmsg.Request) {
	c.t.Helper()
	if codes := c.errors(req); len(codes) > 0 {
		c.t.Fatalf("%s: errors %v", kmsg.NameForKey(req.Key()), codes)
	}
}

func (c *rawConn) setACLs(bindings ...acl.Binding) {
	c.t.Helper()
	c.mustSucceed(aclprobe.DeleteACLs(acl.Filter{}))
	c.mustSucceed(aclprobe.CreateACLs(bindings...))
}

// probe returns the request of a probe for the topic, group and transactional id with one name.
func probe(name, target string) kmsg.Request {
	all := aclprobe.All(aclprobe.Target{Topic: target, Group: target, Transaction: target})
	return all[slices.IndexFunc(all, func(p aclprobe.Probe) bool { return p.Name == name })].Request
}

// startWithCoordinator starts a node with the topic "x", on which the group and the transactional id "x" have a coordinator.
func startWithCoordinator(t *testing.T) (n node, root *rawConn) {
	n = start(t)
	root = n.dial()
	root.mustCreate("x", 1)
	n.eventually("a coordinator", func() bool {
		return len(root.errors(probe("FindCoordinator of a group", "x"))) == 0 && len(root.errors(probe("OffsetFetch", "x"))) == 0
	})
	return n, root
}

// wantDenial checks that a request is denied for a resource type, or for none if that is 0.
func (c *rawConn) wantDenial(what string, req kmsg.Request, kind acl.ResourceType) {
	c.t.Helper()
	var want []int16
	if kind != 0 {
		want = []int16{aclprobe.Denials[kind].Code}
	}
	got := c.errors(req)
	denials := slices.DeleteFunc(slices.Clone(got), func(code int16) bool { return !aclprobe.IsDenial(code) })
	if !slices.Equal(denials, want) {
		c.t.Errorf("%s: errors %v, want the denials %v", what, got, want)
	}
}

// Every API has a probe. It is allowed by its ACLs alone, refused if one is missing, and refused by a deny whatever the permissions.
func TestEveryAPIIsAuthorized(t *testing.T) {
	n, root := startWithCoordinator(t)
	probes := aclprobe.All(aclprobe.Target{})
	for _, api := range call[*kmsg.ApiVersionsResponse](root, &kmsg.ApiVersionsRequest{}).ApiKeys {
		key := kmsg.Key(api.ApiKey)
		probed := slices.ContainsFunc(probes, func(p aclprobe.Probe) bool { return p.Request.Key() == api.ApiKey })
		if !probed && key != kmsg.SASLHandshake && key != kmsg.SASLAuthenticate {
			t.Errorf("%s has no probe: add it to package aclprobe with the operations that it needs", key.Name())
		}
	}
	all := wire.GlobalPermissions{ManageServers: true, ManageUsers: true, ManageStreams: true}
	tenant, manager := n.tenant("tenant", wire.GlobalPermissions{}), n.tenant("manager", all)
	root.mustCreate("x-doomed", 1)
	root.mustCreate("x-doomed-id", 1)
	topics := root.metadata("x", "x-doomed-id").Topics
	for _, p := range aclprobe.All(aclprobe.Target{
		Topic: "x", TopicID: topics[0].TopicID, Doomed: "x-doomed", DoomedID: topics[1].TopicID, New: "x-new", Group: "x", Transaction: "x",
		Broker: "0",
	}) {
		allowed := []acl.Binding{rule(acl.Allow, "other", acl.All, acl.Topic, "*")}
		for _, need := range p.Needs {
			allowed = append(allowed, rule(acl.Allow, "tenant", need.Operation, need.Type, "x"))
		}
		root.mustSucceed(probe("OffsetCommit", "x")) // the group exists
		for i, need := range p.Needs {
			root.setACLs(append(slices.Delete(slices.Clone(allowed), i+1, i+2), rule(acl.Deny, "manager", need.Operation, need.Type, "x"))...)
			tenant.wantDenial(fmt.Sprint(p.Name, " without ", need), p.Request, need.Type)
			if need.Operation != acl.IdempotentWrite { // writing to some topic is enough
				manager.wantDenial(fmt.Sprint(p.Name, " with a deny of ", need), p.Request, need.Type)
			}
		}
		root.setACLs(allowed...)
		tenant.wantDenial(p.Name, p.Request, 0)
		manager.wantDenial(p.Name+" by permission", p.Request, 0)
	}
}

func TestACLRequests(t *testing.T) {
	n := start(t)
	root := n.dial()
	first, second := rule(acl.Allow, "a", acl.Read, acl.Topic, "shop."), rule(acl.Deny, "b", acl.All, acl.Topic, "shop.")
	group, invalid := rule(acl.Allow, "a", acl.Read, acl.Group, "*"), rule(acl.Allow, "a", acl.AnyOperation, acl.Topic, "x")
	create := aclprobe.CreateACLs(first, invalid, second, group, first)
	for i, r := range call[*kmsg.CreateACLsResponse](root, create).Results {
		wantCode(t, fmt.Sprint("creation ", i), r.ErrorCode, map[int]error{1: kerr.InvalidRequest}[i])
	}
	want := func(req kmsg.Request, bindings ...acl.Binding) {
		t.Helper()
		var texts []string
		for _, b := range bindings {
			texts = append(texts, b.String())
		}
		resp := call[kmsg.Response](root, req)
		if got := aclprobe.Bindings(resp); !slices.Equal(got, slices.Sorted(slices.Values(texts))) || len(aclprobe.Errors(resp)) > 0 {
			t.Errorf("got %q and errors %v, want %q", got, aclprobe.Errors(resp), texts)
		}
	}
	want(aclprobe.DescribeACLs(acl.Filter{Type: acl.Topic, Pattern: acl.Match, Name: "shop.orders"}), first, second)

	// Neither an empty text nor an unknown value may act as a wildcard.
	empty, unknown := aclprobe.DeleteACLs(acl.Filter{}), aclprobe.DeleteACLs(acl.Filter{})
	empty.Filters[0].Principal, unknown.Filters[0].Operation = new(""), kmsg.ACLOperationUnknown
	want(empty)
	wantCode(t, "unknown operation", call[*kmsg.DeleteACLsResponse](root, unknown).Results[0].ErrorCode, kerr.InvalidRequest)
	describeEmpty := aclprobe.DescribeACLs(acl.Filter{})
	describeEmpty.ResourceName = new("")
	want(describeEmpty)

	stranger := n.tenant("stranger", wire.GlobalPermissions{})
	for _, req := range []kmsg.Request{create, empty, unknown, describeEmpty} {
		if got := stranger.errors(req); !slices.Equal(got, []int16{kerr.ClusterAuthorizationFailed.Code}) {
			t.Errorf("%s of a stranger: errors %v", kmsg.NameForKey(req.Key()), got)
		}
	}
	want(aclprobe.DeleteACLs(acl.Filter{Principal: "User:a"}), first, group)
	want(aclprobe.DescribeACLs(acl.Filter{}), second)
}

func TestDenialHidesWhetherATopicExists(t *testing.T) {
	n := start(t)
	root, c := n.dial(), n.tenant("tenant", wire.GlobalPermissions{})
	wantCode(t, "without ACLs", c.metadata("missing").Topics[0].ErrorCode, kerr.UnknownTopicOrPartition)
	root.setACLs(rule(acl.Allow, "tenant", acl.All, acl.Topic, "own"))
	root.mustCreate("present", 1)
	for _, name := range []string{"Metadata", "Produce", "Fetch", "CreateTopics of the target", "AlterConfigs of a topic"} {
		c.wantDenial(name, probe(name, "missing"), acl.Topic)
		c.wantDenial(name, probe(name, "present"), acl.Topic)
	}
	wantCode(t, "an allowed name", c.metadata("own").Topics[0].ErrorCode, kerr.UnknownTopicOrPartition)
	if names := aclprobe.Listed(c.metadata()); len(names) > 0 {
		t.Errorf("the tenant sees %q", names)
	}
}

func TestACLsAndOwnership(t *testing.T) {
	n, root := startWithCoordinator(t)
	both := wire.GlobalPermissions{PollMessages: true, SendMessages: true}
	owner, reader := n.tenant("owner", both), n.tenant("reader", wire.GlobalPermissions{})
	manager := n.tenant("manager", wire.GlobalPermissions{ManageStreams: true})
	commit, init := probe("OffsetCommit", "x"), probe("InitProducerId of a transactional id", "x")
	want := func(what string, c *rawConn, allowed bool) {
		t.Helper()
		group, id, names := acl.Group, acl.TransactionalID, []string(nil)
		if allowed {
			group, id, names = 0, 0, []string{"x"}
		}
		c.wantDenial(what, commit, group)
		c.wantDenial(what, init, id)
		for _, list := range []string{"ListGroups", "ListTransactions"} {
			n.eventually(what+": "+list, func() bool { return len(c.errors(probe(list, ""))) == 0 })
			if got := aclprobe.Listed(call[kmsg.Response](c, probe(list, ""))); !slices.Equal(got, names) {
				t.Errorf("%s: %s has %q", what, list, got)
			}
		}
	}
	want("the first user", owner, true)
	topic := rule(acl.Allow, "reader", acl.All, acl.Topic, "x")
	root.setACLs(topic)
	want("an ACL on the topic alone", reader, false)
	allowReader := func(name string) {
		root.setACLs(topic, rule(acl.Allow, "reader", acl.All, acl.Group, name), rule(acl.Allow, "reader", acl.All, acl.TransactionalID, name))
	}
	allowReader("*")
	want("a wildcard", reader, true)
	want("the owner beside a wildcard", owner, true)
	allowReader("x")
	want("the owner beside an ACL for the name", owner, false)
	want("a manager beside it", manager, true)
}

// The expected bits are the values of Kafka's AclOperation.
func TestAuthorizedOperations(t *testing.T) {
	const read, write, remove, describe, describeConfigs = 1 << 3, 1 << 4, 1 << 6, 1 << 8, 1 << 10
	n, root := startWithCoordinator(t)
	c, sender := n.tenant("tenant", wire.GlobalPermissions{}), n.tenant("sender", wire.GlobalPermissions{SendMessages: true})
	want := func(c *rawConn, name string, mask int32) {
		t.Helper()
		if got := aclprobe.Operations(call[kmsg.Response](c, probe(name, "x"))); !slices.Equal(got, []int32{mask}) {
			t.Errorf("%s: got %b, want %b", name, got, mask)
		}
	}
	want(sender, "Metadata", write|describe|describeConfigs)
	want(c, "DescribeCluster", 0)
	root.setACLs(rule(acl.Allow, "tenant", acl.Read, acl.Topic, "x"), rule(acl.Allow, "tenant", acl.Delete, acl.Group, "x"),
		rule(acl.Allow, "tenant", acl.Describe, acl.Cluster, ""))
	want(c, "Metadata", read|describe)
	want(c, "DescribeTopicPartitions", read|describe)
	want(c, "DescribeGroups", remove|describe)
	want(c, "DescribeCluster", describe)
	want(c, "Metadata of the cluster", describe)
}

// The connection has a grant for the partition, so the coordinator does not see the second batch.
func TestDenyEndsAnOpenTransaction(t *testing.T) {
	n, root := startWithCoordinator(t)
	n.tenant("tenant", wire.GlobalPermissions{})
	root.setACLs(rule(acl.Allow, "tenant", acl.Write, acl.Topic, "x"), rule(acl.Allow, "tenant", acl.Write, acl.TransactionalID, "x"))
	producer := n.franz(kgo.TransactionalID("x"), kgo.SASL(plain.Auth{User: "tenant", Pass: "password"}.AsMechanism()))
	send := func() error { return producer.ProduceSync(n.ctx, &kgo.Record{Topic: "x"}).FirstErr() }
	must(0, producer.BeginTransaction())
	must(0, send())
	root.mustSucceed(aclprobe.CreateACLs(rule(acl.Deny, "tenant", acl.Write, acl.TransactionalID, "x")))
	wantCode(t, "the second batch", kerr.TransactionalIDAuthorizationFailed.Code, send())
}

// The requests wait behind a fetch, so each is read into the buffer of an earlier one that is still unanswered.
func TestRevokedUsersOutliveTheirRequestsBuffer(t *testing.T) {
	c := start(t).dial()
	c.mustCreate("t", 1)
	fetch := fetchRequest("t", 1000, 0)
	fetch.MinBytes, fetch.MaxWaitMillis = 1, 100
	c.send(fetch)
	req, deleted := aclprobe.DescribeACLs(acl.Filter{}), []string{"a", "b", "c", "d"}
	req.Version = 3
	for _, name := range deleted {
		req.UnknownTags.Set(metadata.RevokedUsersTag, metadata.EncodeUserNames([]string{name}))
		c.send(req)
	}
	c.receive(fetch)
	var revoked []string
	for range deleted {
		c.receive(req).(*kmsg.DescribeACLsResponse).UnknownTags.Each(func(_ uint32, field []byte) {
			revoked = append(revoked, must(metadata.DecodeUserNames(field))...)
		})
	}
	if !slices.Equal(revoked, deleted) {
		t.Errorf("got %q, want %q", revoked, deleted)
	}
}
