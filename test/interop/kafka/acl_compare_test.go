package kafka

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/testkit/aclprobe"
	"github.com/whippetmq/whippet/internal/testkit/testport"
)

var (
	aclRounds = flag.Int("acl-rounds", 100, "how many random sets of ACLs TestACLsMatchKafka compares")
	aclSeed   = flag.Uint64("acl-seed", 1, "the seed of those sets")
)

// exactConn sends requests in the versions that they state.
type exactConn struct {
	t    *testing.T
	conn net.Conn
}

// dialExact logs in with PLAIN unless user is empty.
func dialExact(t *testing.T, address, user string) exactConn {
	conn, err := net.Dial("tcp", address)
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	c := exactConn{t, conn}
	if user != "" {
		c.must(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		c.must(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00" + user + "\x00" + tenantPassword)})
	}
	return c
}

func (c exactConn) call(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	check(c.t, c.conn.SetDeadline(time.Now().Add(waitLimit(c.t))))
	_, err := c.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("probe")).AppendRequest(nil, req, 1))
	check(c.t, err)
	var size uint32
	if err := binary.Read(c.conn, binary.BigEndian, &size); err != nil {
		c.t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	frame, resp := make([]byte, size), req.ResponseKind()
	_, err = io.ReadFull(c.conn, frame)
	check(c.t, err)
	if frame = frame[4:]; resp.IsFlexible() {
		frame = frame[1:]
	}
	check(c.t, resp.ReadFrom(frame))
	return resp
}

// must repeats a request until it has no error.
func (c exactConn) must(req kmsg.Request) (resp kmsg.Response) {
	c.t.Helper()
	eventually(c.t, kmsg.NameForKey(req.Key()), func(context.Context) error {
		if resp = c.call(req); len(aclprobe.Errors(resp)) > 0 {
			return kerr.ErrorForCode(aclprobe.Errors(resp)[0])
		}
		return nil
	})
	return resp
}

// aclSystem is Kafka or Whippet, with a super user and the user alice, who has no permissions.
type aclSystem struct {
	admin, alice exactConn
	broker       string
	topicIDs     map[string][16]byte
}

var (
	aclTopics = []string{"a", "ab", "b"}
	aclNames  = append([]string{"abc"}, aclTopics...) // of groups, transactional ids, and topics that may be missing
)

func newACLSystem(t *testing.T, admin, login, broker string) *aclSystem {
	s := &aclSystem{dialExact(t, admin, ""), dialExact(t, login, "alice"), broker, map[string][16]byte{"abc": {1}}}
	s.createTopics(aclTopics...)
	for _, p := range aclprobe.All(aclprobe.Target{Topic: "a", Group: "b", Transaction: "b"}) {
		if slices.Contains([]string{"Produce", "FindCoordinator of a group", "OffsetCommit", "FindCoordinator of a transactional id",
			"InitProducerId of a transactional id"}, p.Name) {
			s.admin.must(p.Request) // loads the coordinators
		}
	}
	return s
}

func (s *aclSystem) createTopics(names ...string) {
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
	}
	for _, created := range s.admin.must(req).(*kmsg.CreateTopicsResponse).Topics {
		s.topicIDs[created.Topic] = created.TopicID
	}
}

// replaceACLs returns when the broker has applied the change.
func (s *aclSystem) replaceACLs(bindings []acl.Binding) {
	var want []string
	for _, b := range bindings {
		want = append(want, b.String())
	}
	s.admin.must(aclprobe.DeleteACLs(acl.Filter{}))
	s.admin.must(aclprobe.CreateACLs(bindings...))
	eventually(s.admin.t, "the ACLs", func(context.Context) error {
		return sameSet(aclprobe.Bindings(s.admin.must(aclprobe.DescribeACLs(acl.Filter{}))), slices.Compact(sorted(want)))
	})
}

// probe returns what alice's requests are answered, one line for each.
func (s *aclSystem) probe(target aclprobe.Target) (lines []string) {
	byID := target.Doomed + "-id"
	s.createTopics(target.Doomed, byID)
	target.TopicID, target.DoomedID, target.Broker = s.topicIDs[target.Topic], s.topicIDs[byID], s.broker
	subscribed := "a"
	if slices.Contains(aclTopics, target.Topic) { // unlike in Kafka, an ACL for the group * does not let alice add it to another's group
		subscribed = target.Topic
	}
	for _, p := range aclprobe.All(aclprobe.Target{Topic: subscribed, Group: target.Group}) {
		if p.Name == "AlterShareGroupOffsets" {
			s.admin.must(p.Request) // creates the share group, which in Kafka even a request for a denied topic does
		}
	}
	for _, p := range aclprobe.All(target) {
		lines = append(lines, p.Name+": "+describeOutcome(p, s.alice.call(p.Request)))
	}
	return lines
}

func describeOutcome(p aclprobe.Probe, resp kmsg.Response) string {
	codes, operations := aclprobe.Errors(resp), aclprobe.Operations(resp)
	other := func(name string) bool { return !slices.Contains(aclNames, name) }
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return fmt.Sprintf("errors %v, error of the configs %d", codes, resp.Topics[0].ConfigErrorCode)
	case *kmsg.MetadataResponse:
		if p.Name == "automatic creation" { // Kafka answers before the topic exists
			return fmt.Sprint("denied ", slices.ContainsFunc(codes, aclprobe.IsDenial))
		}
		if p.Name == "Metadata of all topics" { // without Kafka's own, and those that are coming or going
			resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return other(*t.Topic) })
			slices.SortFunc(resp.Topics, func(a, b kmsg.MetadataResponseTopic) int { return strings.Compare(*a.Topic, *b.Topic) })
			codes, operations = aclprobe.Errors(resp), aclprobe.Operations(resp)
		}
	case *kmsg.ProduceResponse, *kmsg.AddPartitionsToTxnResponse, *kmsg.AddOffsetsToTxnResponse, *kmsg.TxnOffsetCommitResponse,
		*kmsg.EndTxnResponse:
		for i, code := range codes { // Whippet takes any other producer of a known transactional id for an earlier one
			if code == kerr.ProducerFenced.Code || code == kerr.InvalidProducerEpoch.Code {
				codes[i] = kerr.InvalidProducerIDMapping.Code
			}
		}
	case *kmsg.ConsumerGroupHeartbeatResponse, *kmsg.ShareGroupHeartbeatResponse:
		if slices.Contains(codes, kerr.GroupIDNotFound.Code) { // Whippet tells the member of an unknown group to join again
			codes = []int16{kerr.UnknownMemberID.Code}
		}
	case *kmsg.ShareFetchResponse: // with an authorizer, Kafka answers an unknown topic id with an internal error
		codes = slices.DeleteFunc(codes, func(code int16) bool { return !aclprobe.IsDenial(code) })
	}
	return fmt.Sprintf("errors %v, operations %b, names %q", codes, operations, aclprobe.Listed(resp))
}

func choose[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func randomBinding(r *rand.Rand) acl.Binding {
	b := acl.Binding{
		Type: choose(r, acl.Topic, acl.Topic, acl.Topic, acl.Group, acl.Group, acl.TransactionalID, acl.Cluster), Pattern: acl.Literal,
		Principal: choose(r, "User:alice", "User:alice", "User:alice", "User:*", "User:bob", "Group:alice"),
		Host:      choose(r, "*", "*", "*", "*", "127.0.0.1", "192.0.2.1"), Permission: choose(r, acl.Allow, acl.Allow, acl.Allow, acl.Deny),
	}
	b.Operation = choose(r, acl.All, choose(r, b.Type.Operations()...), choose(r, b.Type.Operations()...), choose(r, b.Type.Operations()...))
	if b.Name = choose(r, "*", "*", "a", "a", "ab", "abc", "b"); b.Type == acl.Cluster {
		b.Name = acl.ClusterName
	} else if r.IntN(3) == 0 {
		b.Pattern = acl.Prefixed
	}
	return b
}

// withoutOverriddenDenies avoids an intended difference: in Kafka, Create or Delete on the cluster overrides a deny on a topic.
func withoutOverriddenDenies(bindings []acl.Binding) []acl.Binding {
	set, alice := (*acl.Set)(nil).With(bindings...), acl.Client{User: "alice", AnyHost: true}
	for _, op := range []acl.Operation{acl.Create, acl.Delete} {
		if b := set.Decide(alice, op, acl.Resource{Type: acl.Cluster, Name: acl.ClusterName}); b != nil && b.Permission == acl.Allow {
			bindings = slices.DeleteFunc(bindings, func(b acl.Binding) bool {
				return b.Type == acl.Topic && b.Permission == acl.Deny && (b.Operation == op || b.Operation == acl.All)
			})
		}
	}
	return bindings
}

// randomFilter keeps some fields of a binding.
func randomFilter(r *rand.Rand) acl.Filter {
	b := randomBinding(r)
	return acl.Filter{
		Type: choose(r, 0, b.Type), Pattern: choose(r, 0, acl.Match, b.Pattern), Name: choose(r, "", b.Name),
		Principal: choose(r, "", "", b.Principal), Host: choose(r, "", "", b.Host),
		Operation: choose(r, 0, 0, b.Operation), Permission: choose(r, 0, b.Permission),
	}
}

// Random sets of ACLs give the same error codes, authorized operations and lists as with Kafka's StandardAuthorizer.
func TestACLsMatchKafka(t *testing.T) {
	admin, login, controller := testport.Reserve(t), testport.Reserve(t), testport.Reserve(t)
	startApacheKafkaOn(t, admin, "listeners=PLAINTEXT://"+admin+",SASL_PLAINTEXT://"+login+",CONTROLLER://"+controller,
		"controller.quorum.voters=1@"+controller, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"super.users=User:ANONYMOUS", "sasl.enabled.mechanisms=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config="+
			`org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="`+tenantPassword+`";`,
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1")
	ours := startWhippet(t, 1)
	ours.createTenant(t, "alice")
	kafka, whippet := newACLSystem(t, admin, login, "1"), newACLSystem(t, ours.brokers, ours.brokers, "0")

	outcomes, reported := map[string]bool{}, map[string]bool{}
	for round := range *aclRounds {
		r := rand.New(rand.NewPCG(*aclSeed, uint64(round)))
		bindings := make([]acl.Binding, 1+r.IntN(30))
		for i := range bindings {
			bindings[i] = randomBinding(r)
		}
		bindings = withoutOverriddenDenies(bindings)
		compare := func(what, want, got string) {
			if difference := want + got; got != want && !reported[difference] {
				reported[difference] = true
				t.Errorf("round %d, %s\nKafka:   %s\nWhippet: %s\nACLs: %v", round, what, want, got, bindings)
			}
		}
		kafka.replaceACLs(bindings)
		whippet.replaceACLs(bindings)
		for i := range 3 {
			target := aclprobe.Target{
				Topic: choose(r, aclNames...), Group: choose(r, aclNames...), Transaction: choose(r, aclNames...),
				Doomed: fmt.Sprint(choose(r, aclNames...), "-doomed-", round, "-", i), New: fmt.Sprint(choose(r, aclNames...), "-new-", round, "-", i),
			}
			want, got := kafka.probe(target), whippet.probe(target)
			for k := range want {
				outcomes[want[k]] = true
				compare(fmt.Sprintf("%+v", target), want[k], got[k])
			}
		}
		filter, removal := randomFilter(r), randomFilter(r)
		for _, req := range []kmsg.Request{aclprobe.DescribeACLs(filter), aclprobe.DeleteACLs(removal)} {
			list := func(s *aclSystem) string {
				probed := func(b string) bool { return strings.Contains(b, "User:nobody") } // its deletion may not have been applied
				return fmt.Sprint(slices.DeleteFunc(aclprobe.Bindings(s.admin.must(req)), probed))
			}
			compare(fmt.Sprintf("%s of %+v, %+v", kmsg.NameForKey(req.Key()), filter, removal), list(kafka), list(whippet))
		}
	}
	t.Logf("%d sets of ACLs, %d requests each, %d distinct outcomes", *aclRounds, 3*len(aclprobe.All(aclprobe.Target{})), len(outcomes))
}
