package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// testCatalog has topics with names of one letter, which is also their stream id.
type testCatalog struct {
	index    uint64
	sizes    map[string]int32
	purges   map[string]uint64
	denied   map[string]bool // host and topic, such as "/a t"
	discards byte            // of partition 0, which change the topic ids
	readers  acl.Groups      // the only groups with which a member may read
}

func (c *testCatalog) Index() uint64           { return c.index }
func (c *testCatalog) Names() iter.Seq[string] { return maps.Keys(c.sizes) }

func (c *testCatalog) Topic(name string) (*Topic, int32) {
	if c.sizes[name] == 0 {
		return nil, 0
	}
	return &Topic{[16]byte{name[0], byte(c.purges[name]), c.discards}, name, uint64(name[0]), c.purges[name]}, c.sizes[name]
}

func (c *testCatalog) TopicOf(k Key) (*Topic, bool) {
	t, _ := c.Topic(string(rune(k.Stream)))
	return t, k.ID == 0
}

func (c *testCatalog) Reader(who Login) func(string) bool {
	return func(name string) bool { return !c.denied[who.Host+" "+name] && who.Groups == c.readers }
}

// consumerRig is a rig for group g, with a topic t of four partitions.
type consumerRig struct {
	*rig
	catalog *testCatalog
}

func newConsumerRig(t *testing.T) *consumerRig {
	r := &consumerRig{newRig(t), &testCatalog{1, map[string]int32{"t": 4}, map[string]uint64{}, map[string]bool{}, 0, acl.Groups{}}}
	r.attachCatalog()
	return r
}

func (r *consumerRig) attachCatalog() { r.leader.cfg.Catalog = func() Catalog { return r.catalog } }

func (r *consumerRig) failover() {
	r.rig.failover()
	r.attachCatalog()
	r.do(func(*Leader) {})
}

func (r *consumerRig) assign() {
	for a := r.leader.NextAssignment(); a != nil; a = r.leader.NextAssignment() {
		a.Compute(context.Background(), r.catalog)
		r.do(func(l *Leader) { l.FinishAssignment(a) })
	}
}

// settle finishes the assignments and the writes that are due.
func (r *consumerRig) settle() {
	r.assign()
	r.replicate()
}

func (r *consumerRig) changeCatalog(change func(*testCatalog)) {
	change(r.catalog)
	r.catalog.index++
	r.pass(refreshInterval)
	r.settle()
}

// consumer is a client of the consumer protocol.
type consumer struct {
	r *consumerRig
	ConsumerHeartbeat
	assigned []AssignedPartition
	groups   acl.Groups
}

func (r *consumerRig) consumer(id string) *consumer {
	return &consumer{r: r, ConsumerHeartbeat: ConsumerHeartbeat{
		Membership: from(id, 0), Host: "/" + id, CatalogSynced: true, RebalanceTimeout: rebalance, Topics: []string{"t"},
		Owned: map[PartitionID]bool{},
	}}
}

func (c *consumer) send() *reply[ConsumerReply] {
	result, done := await[ConsumerReply](c.r.t)
	who := alice
	who.Groups = c.groups
	c.r.do(func(l *Leader) { l.ConsumerHeartbeat(who, c.ConsumerHeartbeat, done) })
	return result
}

// beat sends a heartbeat and notes the reply, but does not report the new assignment yet.
func (c *consumer) beat() error {
	result := c.send()
	if c.r.settle(); result.err == nil {
		c.note(result.value)
	}
	return result.err
}

func (c *consumer) note(result ConsumerReply) {
	if c.Generation = result.Epoch; result.HasAssignment {
		c.assigned = result.Assignment
	}
}

func (c *consumer) adopt() {
	c.Owned = map[PartitionID]bool{}
	for _, p := range c.assigned {
		c.Owned[p.id()] = true
	}
}

// want reports the latest assignment as owned, and compares the epoch and the assignment of the reply.
func (c *consumer) want(want string) {
	c.r.t.Helper()
	c.adopt()
	c.wantUnacknowledged(want)
}

func (c *consumer) wantUnacknowledged(want string) {
	c.r.t.Helper()
	c.r.want(c.beat(), nil)
	got := fmt.Sprint(c.Generation, ":")
	for _, p := range c.assigned {
		got += fmt.Sprint(" ", p.Topic.Name, p.Index)
	}
	if got != want {
		c.r.t.Fatalf("%s has %q, want %q", c.MemberID, got, want)
	}
}

func (c *consumer) commit(epoch int32, partition uint32) error {
	from := c.Membership
	from.Generation = epoch
	return c.r.commit(from, Offset{Key: Key{Partition: Partition{Stream: 't', ID: partition}}, Offset: 7})
}

// pair forms a stable group in epoch 3, in which a has t0 and t1, and b has t2 and t3.
func (r *consumerRig) pair(instanceOfB string) (a, b *consumer) {
	r.t.Helper()
	a, b = r.consumer("a"), r.consumer("b")
	a.Assignor, b.Assignor, b.Instance = "range", "range", instanceOfB
	a.want("2: t0 t1 t2 t3")
	b.want("3:")
	a.want("2: t0 t1")
	a.want("3: t0 t1")
	b.want("3: t2 t3")
	b.want("3: t2 t3")
	return a, b
}

// classicJoin makes a join that of a consumer of t that owns some of its partitions.
func classicJoin(owned ...uint32) func(*Join) {
	metadata := append(subscription("", "t"), 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 1, 0, 1, 't', 0, 0, 0, byte(len(owned)))
	for _, p := range owned {
		metadata = be.AppendUint32(metadata, p)
	}
	return func(j *Join) { j.Member.Protocols = []Protocol{{"sticky", metadata}} }
}

// syncClassic returns the partitions that a member is told. As the leader it takes all four.
func (r *consumerRig) syncClassic(id string, generation int32, userData ...byte) string {
	r.t.Helper()
	all := []byte{0, 1, 0, 0, 0, 1, 0, 1, 't', 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3, 0, 0, 0, byte(len(userData))}
	result, done := await[Synced](r.t)
	s := Sync{Membership: from(id, generation), Assignments: map[string][]byte{id: slices.Concat(all, userData)}}
	r.do(func(l *Leader) { l.Sync(alice, s, done) })
	r.settle()
	r.want(result.err, nil)
	return strings.Trim(fmt.Sprint(AssignedPartitions(result.value.Assignment, "t")), "[]")
}

// rejoinClassic joins and syncs a classic member of a consumer group, and compares its epoch and partitions.
func (r *consumerRig) rejoinClassic(id, want string, changes ...func(*Join)) {
	r.t.Helper()
	joined := r.join(id, changes...)
	r.settle()
	r.want(joined.err, nil)
	got := fmt.Sprint(joined.value.Number, ": ", r.syncClassic(cmp.Or(id, joined.value.MemberID), joined.value.Number))
	if got != want || joined.value.Leader != "" {
		r.t.Fatalf("%s has %q, want %q; the leader is %q", id, got, want, joined.value.Leader)
	}
}

// keepAlive lets time pass while some members send heartbeats.
func (r *consumerRig) keepAlive(d time.Duration, members ...*consumer) {
	r.t.Helper()
	for ; d > 0; d -= 5 * time.Second {
		for _, c := range members {
			r.want(c.beat(), nil)
		}
		r.pass(min(d, 5*time.Second))
	}
}

func (*testCatalog) Subscriber(Login) func(string) bool {
	return func(string) bool { return true }
}

func (*testCatalog) RenamedSince(Catalog) map[string]uint64 { return nil }
