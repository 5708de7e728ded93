package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/audit"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// maxACLChanges ends a tenant, so that its successor also visits the nodes that have joined meanwhile.
const maxACLChanges = 12

// tenant is a user whose ACLs cover the workload's topic and all groups. Its password is its name.
type tenant struct {
	*model.Tenant
	acknowledged atomic.Pointer[aclState]
}

// aclState says which of a tenant's ACLs exist.
type aclState struct {
	version     int
	allow, deny bool
}

func (s aclState) allows() bool { return s.allow && !s.deny }

// runTenants creates one tenant after the other. While an operator changes its ACLs, it keeps a Kafka and an Iggy client on every node.
func runTenants(a *actor) {
	for count := 0; a.pause(time.Second); count++ {
		t := &tenant{Tenant: a.history.AddTenant(fmt.Sprint("tenant-", a.machine.host, "-", count))}
		t.acknowledged.Store(&aclState{})
		c := a.newClientWith(a.reachable())
		err := a.try("create "+t.Name, connected(c, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateUser(ctx, wire.CreateUser{Username: t.Name, Password: t.Name, Status: wire.UserActive})
			return err
		}))
		if a.closeClient(c); err != nil {
			continue
		}
		ctx, retire := context.WithCancel(a.ctx)
		for _, n := range a.members() {
			a.fork(t.Name+" at "+n.name, func(a *actor) {
				a.ctx = ctx
				a.visitAsTenant(t, n)
			})
		}
		for changes, certain := 0, true; a.pause(2*time.Second) && certain && changes < maxACLChanges; changes++ {
			certain = a.changeACLs(t)
		}
		retire()
		a.helpers.Wait()
	}
}

// changeACLs creates or deletes the tenant's allow or deny ACLs, and repeats that until it is acknowledged. It reports whether the first
// attempt was: any other may still take effect, and so undo a later change.
func (a *actor) changeACLs(t *tenant) (certain bool) {
	next := *t.acknowledged.Load()
	permission, exists := kmsg.ACLPermissionTypeAllow, &next.allow
	if next.deny || next.allow && !oneIn(a.rng, 3) {
		permission, exists = kmsg.ACLPermissionTypeDeny, &next.deny
	}
	*exists = !*exists
	next.version = a.history.ChangeACLs(t.Tenant, next.allows())
	for certain = true; ; certain = false {
		if nodes := a.reachable(); len(nodes) > 0 {
			n := pick(a.rng, nodes...)
			log := n.auditFile()
			err := a.writeACLs(t, n, permission, *exists)
			a.log("operator", "version %d of the ACLs of %s (allows: %t) at %s: %v", next.version, t.Name, next.allows(), n.name, err)
			if err == nil {
				log.owe(auditRecord{audit.Admin, a.machine.host})
				a.history.ACLsAcknowledged(t.Tenant, next.version)
				t.acknowledged.Store(&next)
				return certain
			}
		}
		if !a.pause(500 * time.Millisecond) {
			return false
		}
	}
}

// writeACLs makes one attempt to create or delete the tenant's ACLs of one permission type.
func (a *actor) writeACLs(t *tenant, n *node, permission kmsg.ACLPermissionType, create bool) error {
	c := a.newKafkaClientAt(n)
	defer c.Close()
	principal := "User:" + t.Name
	var request kmsg.Request = &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: &principal,
		Operation: kmsg.ACLOperationAny, PermissionType: permission,
	}}}
	if create {
		group := kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: "*", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: principal, Host: pick(a.rng, "*", a.machine.host), Operation: kmsg.ACLOperationAll, PermissionType: permission,
		}
		// A queue refuses a topic that, unlike its other one, is denied to a reader of its dead letters.
		deniesQueue := permission == kmsg.ACLPermissionTypeDeny && a.plan.Queue != nil && a.plan.Queue.DeadLetters && a.topic == a.topics[0]
		topic := group
		if topic.ResourceType, topic.ResourceName = kmsg.ACLResourceTypeTopic, a.topic.kafkaName(); oneIn(a.rng, 2) || deniesQueue {
			topic.ResourceName, topic.ResourcePatternType = stream, kmsg.ACLResourcePatternTypePrefixed
		}
		request = &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{group, topic}}
	}
	response, err := a.askSeed(c, request)
	switch r := response.(type) {
	case *kmsg.CreateACLsResponse:
		for _, result := range r.Results {
			err = errors.Join(err, kerr.ErrorForCode(result.ErrorCode))
		}
	case *kmsg.DeleteACLsResponse:
		for _, result := range r.Results {
			err = errors.Join(err, kerr.ErrorForCode(result.ErrorCode))
		}
	}
	return err
}

// newKafkaClientAt returns a client whose only seed is a node. Its requests name topics, not their IDs.
func (a *actor) newKafkaClientAt(n *node, options ...kgo.Opt) *kgo.Client {
	dial := func(ctx context.Context, _, to string) (net.Conn, error) { return a.dial(ctx, to) }
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(address(n.host, kafkaPort)), kgo.Dialer(dial),
		kgo.MaxVersions(kversion.V2_8_0()))...)
	if err != nil {
		panic(err) // the options are the simulation's own
	}
	return c
}

// askSeed sends a request once.
func (a *actor) askSeed(c *kgo.Client, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(a.ctx, a.stretch(patience))
	defer cancel()
	response, err := c.SeedBrokers()[0].Request(ctx, request)
	if err != nil {
		return nil, err
	}
	return response, nil
}

// visitAsTenant sends requests to one node. The clients outlive the changes, so the node must not keep its decisions. Each protocol has a
// goroutine, because an Iggy request to a node that is cut off waits until its deadline.
func (a *actor) visitAsTenant(t *tenant, n *node) {
	a.fork("Iggy", func(a *actor) { a.visitWithIggy(t, n) })
	root, c := a.newKafkaClientAt(n), a.newKafkaClientAt(n, kgo.SASL(plain.Auth{User: t.Name, Pass: t.Name}.AsMechanism()))
	defer root.Close()
	defer c.Close()
	for listed := 0; a.pause(600*time.Millisecond) && !n.gone.Load(); {
		if state := t.acknowledged.Load(); !state.allows() && state.version > listed && n.reachable() && a.listsACLs(root, t, state) {
			listed = state.version
			a.history.ACLsApplied(t.Tenant, n.name, listed)
		}
		began, log := a.now(), n.auditFile()
		what, err := a.requestWithKafka(c, n)
		denied := errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed)
		if denied {
			log.owe(auditRecord{audit.Denied, t.Name})
		}
		if !denied && !n.reachable() && t.acknowledged.Load().allows() && errors.As(err, new(*kerr.Error)) {
			a.saw("no denial by a node that is cut off")
		}
		if denied || what != kmsg.FindCoordinator.Name() { // a cluster without any ACL tells every user where a coordinator is
			a.recordAnswer(t, model.TenantRequest{What: what, Node: n.name, Span: a.since(began), Kafka: true, Denied: denied}, err)
		}
	}
}

// listsACLs reports whether a node lists the tenant's ACLs of a state.
func (a *actor) listsACLs(root *kgo.Client, t *tenant, state *aclState) bool {
	response, _ := a.askSeed(root, &kmsg.DescribeACLsRequest{ // after an error it is asked again
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: kmsg.StringPtr("User:" + t.Name),
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	r, ok := response.(*kmsg.DescribeACLsResponse)
	if !ok || r.ErrorCode != 0 {
		return false
	}
	listed := aclState{version: state.version}
	for _, resource := range r.Resources {
		for _, acl := range resource.ACLs {
			listed.allow = listed.allow || acl.PermissionType == kmsg.ACLPermissionTypeAllow
			listed.deny = listed.deny || acl.PermissionType == kmsg.ACLPermissionTypeDeny
		}
	}
	return listed == *state
}

// requestWithKafka sends a random request, and returns its name and its error.
func (a *actor) requestWithKafka(c *kgo.Client, n *node) (what string, err error) {
	name, p := a.topic.kafkaName(), a.topic.partition(a.topic.anyPartition(a.rng))
	var request kmsg.Request
	var send *model.Send
	switch kind := a.rng.IntN(4); {
	case kind == 0:
		send = a.newSend(p, false)
		notIdempotent := sequence{producer: &kmsg.InitProducerIDResponse{ProducerID: -1, ProducerEpoch: -1}, next: -1}
		request = produceRequest(name, int32(p.ID), a.recordBatch(&notIdempotent, send))
	case kind == 1:
		fetch, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.PartitionMaxBytes = int32(p.ID), 1
		fetch.Topics = []kmsg.FetchRequestTopic{{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		request = fetch
	case kind == 2 && n.reachable(): // a node that is cut off closes the connection, and accepts no further login
		request = &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	default:
		request = &kmsg.FindCoordinatorRequest{CoordinatorKey: "tenants"}
	}
	response, err := a.askSeed(c, request)
	switch r := response.(type) {
	case *kmsg.ProduceResponse:
		result := r.Topics[0].Partitions[0]
		if err = kerr.ErrorForCode(result.ErrorCode); err == nil {
			a.history.Finish(send, model.Acknowledged, uint64(result.BaseOffset)) // -1 becomes model.NoOffset
		} else if errors.Is(err, kerr.TopicAuthorizationFailed) {
			a.history.Finish(send, model.Refused, 0)
		}
	case *kmsg.FetchResponse:
		if err = kerr.ErrorForCode(r.ErrorCode); err == nil {
			err = kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
		}
	case *kmsg.MetadataResponse:
		err = kerr.ErrorForCode(r.Topics[0].ErrorCode)
	case *kmsg.FindCoordinatorResponse:
		err = kerr.ErrorForCode(r.ErrorCode)
	}
	if send != nil && err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
		a.history.Finish(send, model.Unknown, 0)
	}
	return kmsg.NameForKey(request.Key()), err
}

func (a *actor) visitWithIggy(t *tenant, n *node) {
	c := a.newClientAt(n, client.WithCredentials(t.Name, t.Name))
	defer a.closeClient(c)
	for a.pause(time.Second) && !n.gone.Load() {
		if a.try("log in", c.Connect) != nil {
			continue
		}
		began, p := a.now(), a.topic.partition(a.topic.anyPartition(a.rng))
		var err error
		what := pick(a.rng, "a send", "a poll")
		if what == "a send" {
			err = a.send(c, p, false)
		} else {
			_, err = a.poll(a.ctx, c, a.name, p, 0, 1)
		}
		denied := errors.Is(err, wire.ErrUnauthorized)
		a.recordAnswer(t, model.TenantRequest{What: what, Node: n.name, Span: a.since(began), Denied: denied}, err)
	}
}

// recordAnswer records a request that was served or denied. Other errors say nothing about the ACLs.
func (a *actor) recordAnswer(t *tenant, r model.TenantRequest, err error) {
	a.debug(a.name, "%s: %v", r.What, err)
	protocol := map[bool]string{false: "Iggy", true: "Kafka"}[r.Kafka]
	switch {
	case r.Denied:
		a.saw(protocol + " request denied")
	case err == nil:
		a.saw(protocol + " request served")
		a.succeeded()
	default:
		return
	}
	a.history.Request(t.Tenant, r)
}

var tenantConditions = []string{
	"Iggy request served", "Iggy request denied", "Kafka request served", "Kafka request denied", "no denial by a node that is cut off",
}
