package backup

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// accident is a cluster whose topic shop.orders was deleted after a backup.
type accident struct {
	*testing.T

	c       *client.Client
	v       *Vault
	backup  *Manifest
	records []string // of partition 0
	topic   *wire.TopicDetails
}

func newAccident(t *testing.T) *accident {
	t.Parallel()
	a := &accident{T: t, c: connect(t, whippettest.Start(t)), v: inDirectory(t)}
	shop(t, a.c)
	send(t, a.c, "orders", 0, 40)
	send(t, a.c, "orders", 1, 1)
	for _, name := range []string{"mail", "audit"} {
		a.commit(name, 17)
	}
	a.backup = create(t, a.c, a.v)
	a.records = poll(t, a.c, "orders", 0)
	a.topic = a.describe("orders")
	must(t, a.c.DeleteTopic(t.Context(), "shop", "orders"))
	return a
}

func (a *accident) commit(consumer string, offset uint64) {
	must(a.T, a.c.StoreConsumerOffset(a.Context(), wire.SingleConsumer(wire.Name(consumer)), "shop", "orders", 0, offset))
}

func (a *accident) offsets(topic string) map[string]uint64 {
	lags, err := a.c.Lags(a.Context(), "shop", topic)
	must(a.T, err)
	offsets := map[string]uint64{}
	for _, l := range lags {
		if l.Stored {
			offsets[l.Name] = l.Offset
		}
	}
	return offsets
}

func (a *accident) describe(topic string) *wire.TopicDetails {
	details, err := a.c.Topic(a.Context(), "shop", topic)
	must(a.T, err)
	return details
}

func (a *accident) restore(v *Vault, o TopicOptions) (*TopicRestore, error) {
	if o.Topic == "" {
		o.Topic = "shop.orders"
	}
	plan, err := PlanTopicRestore(a.Context(), a.c, v, o)
	if err == nil {
		err = plan.Run(a.Context())
	}
	return plan, err
}

// midway returns the vault, with a function to call before the second segment of partition 0 is read.
func (a *accident) midway(before func() error) *Vault {
	return &Vault{Store: &hooked{Store: a.v.Store, segment: a.backup.Partitions[0].Segments[1].Name, before: before}}
}

func (a *accident) wantRecords(topic string) {
	a.Helper()
	if d := cmp.Diff(a.records, poll(a.T, a.c, topic, 0)); d != "" {
		a.Errorf("records of %s (-want +got):\n%s", topic, d)
	}
}

func (a *accident) wantIs(err, want error) {
	a.Helper()
	if !errors.Is(err, want) {
		a.Fatalf("got %v, want %v", err, want)
	}
}

func (a *accident) trySend() error {
	_, err := a.c.Send(a.Context(), "shop", "orders", wire.PartitionID(0), client.Message{Payload: []byte("new")})
	return err
}

func (a *accident) recreate() {
	_, err := a.c.EnsureTopic(a.Context(), "shop", "orders", client.TopicConfig{Partitions: 2})
	must(a.T, err)
}

func TestInterruptedTopicRestore(t *testing.T) {
	a := newAccident(t)
	_, err := a.c.CreateTopic(t.Context(), "shop", "successor", client.TopicConfig{}) // it takes the id
	must(t, err)
	down := errors.New("the line is down")
	_, err = a.restore(a.midway(func() error { return down }), TopicOptions{})
	a.wantIs(err, down)
	if a.trySend() == nil {
		t.Fatal("an unfinished topic has accepted a producer")
	}
	a.commit("mail", 3)
	partial := create(t, a.c, a.v)
	_, err = a.restore(a.v, TopicOptions{Backup: partial.ID, As: "shop.copy"})
	a.wantIs(err, ErrNoTopic)

	plan, err := a.restore(a.v, TopicOptions{})
	must(t, err)
	if !plan.Resumes || plan.Backup.ID != a.backup.ID || plan.Source.Messages != 410 || !slices.Equal(plan.KeptOffsets, []string{"mail"}) {
		t.Errorf("%+v", plan)
	}
	a.wantRecords("orders")
	if d := cmp.Diff(map[string]uint64{"mail": 3, "audit": 17}, a.offsets("orders")); d != "" {
		t.Errorf("offsets (-want +got):\n%s", d)
	}
	is := a.describe("orders")
	if !cmp.Equal(is.Options, a.topic.Options) || !cmp.Equal(is.Derived, a.topic.Derived) || is.ID == a.topic.ID {
		t.Errorf("restored %+v, was %+v", is, a.topic)
	}
	must(t, a.trySend())
	_, err = a.restore(a.v, TopicOptions{})
	a.wantIs(err, ErrTopicExists)
}

func TestUnfinishedRestoreIsReportedAndIgnoresLimits(t *testing.T) {
	a := newAccident(t)
	reported := func() bool {
		info, err := a.c.ClusterInfo(t.Context(), wire.GetClusterInfo{Health: true})
		must(t, err)
		return slices.ContainsFunc(info.Health.Diagnosis, func(d wire.Diagnosis) bool { return d.Kind == "unfinished_restore" })
	}
	down := errors.New("the line is down")
	_, err := a.restore(a.midway(func() error { return down }), TopicOptions{})
	a.wantIs(err, down)
	if !reported() {
		t.Error("the health check does not report the restore")
	}
	limit := wire.ConfigureKafkaTopic{Name: "shop.orders", Configs: []wire.ConfigChange{{Name: "retention.ms", Value: "1"}}}
	limited, err := a.c.ConfigureKafkaTopic(t.Context(), limit)
	must(t, err)
	if slices.ContainsFunc(limited.Configs, func(c wire.KafkaConfig) bool { return c.Name == "retention.ms" && c.Effective }) {
		t.Error("retention applies during the restore")
	}
	_, err = a.restore(a.v, TopicOptions{})
	must(t, err)
	if reported() {
		t.Error("the health check reports a finished restore")
	}
}

func TestTopicRestoreBesideItsSuccessor(t *testing.T) {
	a := newAccident(t)
	a.recreate()
	must(t, a.trySend())
	create(t, a.c, a.v)
	_, err := a.restore(a.v, TopicOptions{Topic: "shop/orders", As: "shop.old"})
	a.wantIs(err, ErrAmbiguous)
	wantError(t, err, a.backup.ID+" (partitions: 2, records: 410) has the earlier topic")
	_, err = a.restore(a.v, TopicOptions{Backup: a.backup.ID, As: "shop.old"})
	must(t, err)
	a.wantRecords("old")
	if len(a.offsets("old")) > 0 || len(poll(t, a.c, "orders", 0)) != 1 {
		t.Error("the copy has offsets, or the successor has changed")
	}
}

// The topic that takes the id of a deleted restore gets nothing of it.
func TestTopicDeletedDuringItsRestore(t *testing.T) {
	a := newAccident(t)
	first := a.backup.Partitions[0].Segments[0].Name
	_, err := a.restore(&Vault{Store: &hooked{Store: a.v.Store, segment: first, before: func() error {
		err := a.c.DeleteTopic(t.Context(), "shop", "orders")
		a.recreate()
		return err
	}}}, TopicOptions{})
	wantError(t, err, "deleted during the restore")
	if got := poll(t, a.c, "orders", 0); len(got) > 0 || a.describe("orders").MaxTopicSize == a.topic.MaxTopicSize {
		t.Errorf("the successor has %d records, or the backup's configs", len(got))
	}
}

func TestProducersWinTheNameAfterThePlan(t *testing.T) {
	a := newAccident(t)
	plan, err := PlanTopicRestore(t.Context(), a.c, a.v, TopicOptions{Topic: "shop.orders"})
	must(t, err)
	other, err := PlanTopicRestore(t.Context(), a.c, a.v, TopicOptions{Topic: "shop.orders", As: "shop.old"})
	must(t, err)
	a.recreate()
	a.wantIs(plan.Run(t.Context()), ErrTopicExists)
	must(t, other.Run(t.Context())) // its id is taken
	a.wantRecords("old")
	if got := poll(t, a.c, "orders", 0); len(got) > 0 {
		t.Errorf("the successor has %d records", len(got))
	}
}

func TestNewNameMustNotWidenAccess(t *testing.T) {
	a := newAccident(t)
	add := func(acls ...wire.ACL) {
		_, err := a.c.CreateACLs(t.Context(), wire.CreateACLs{ACLs: acls})
		must(t, err)
	}
	allow := func(user, topic string) wire.ACL {
		binding := denyTopic(user, "READ", topic)
		binding.Permission = "ALLOW"
		return binding
	}
	add(denyTopic("external", "WRITE", "shop.orders"), allow("ann", "shop.orders"))
	_, err := a.restore(a.v, TopicOptions{As: "shop.a"})
	a.wantIs(err, ErrWiderAccess)
	wantError(t, err, "external")

	add(denyTopic("external", "WRITE", "shop.a"), denyTopic("external", "WRITE", "public"))
	plan, err := a.restore(a.v, TopicOptions{As: "shop.a"})
	must(t, err)
	if len(plan.Warnings) != 1 || !strings.Contains(plan.Warnings[0], "ann") {
		t.Errorf("warnings: %q", plan.Warnings)
	}

	_, err = a.c.CreateUser(t.Context(), wire.CreateUser{Username: "guest", Password: "secret", Status: wire.UserActive})
	must(t, err)
	add(allow("guest", "public"))
	_, err = a.restore(a.v, TopicOptions{As: "public"})
	a.wantIs(err, ErrWiderAccess)
	wantError(t, err, "guest")
	visitors := allow("", "public")
	visitors.Principal = "Group:visitors"
	_, err = a.c.CreateACLs(t.Context(), wire.CreateACLs{ACLs: []wire.ACL{visitors}, Lenient: true})
	must(t, err)
	_, err = a.restore(a.v, TopicOptions{As: "public"})
	wantError(t, err, `these groups could read public, but not shop.orders: ["visitors"]`)
	_, err = a.restore(a.v, TopicOptions{As: "public", Force: true})
	must(t, err)
}

func TestTopicRestoreChecksItsUsers(t *testing.T) {
	t.Parallel()
	server := whippettest.Start(t)
	a := &accident{T: t, c: connect(t, server), v: inDirectory(t)}
	shop(t, a.c)
	reader := &wire.Permissions{Streams: []wire.StreamPermissions{{StreamID: 1, Topics: []wire.TopicPermissions{{PollMessages: true}}}}}
	_, err := a.c.CreateUser(t.Context(), wire.CreateUser{Username: "ann", Password: "secret", Status: wire.UserActive, Permissions: reader})
	must(t, err)
	create(t, a.c, a.v)
	must(t, a.c.DeleteTopic(t.Context(), "shop", "orders"))
	_, err = a.c.CreateACLs(t.Context(), wire.CreateACLs{ACLs: []wire.ACL{denyTopic("operator", "WRITE", "shop.orders")}})
	must(t, err)
	_, err = PlanTopicRestore(t.Context(), connectOperator(t, server, a.c), a.v, TopicOptions{Topic: "shop.orders"})
	a.wantIs(err, wire.ErrUnauthorized)
	plan, err := a.restore(a.v, TopicOptions{})
	must(t, err)
	if len(plan.Warnings) != 1 || !strings.HasSuffix(plan.Warnings[0], ": ann") {
		t.Errorf("warnings: %q", plan.Warnings)
	}
}

func TestCorruptTopicStaysPending(t *testing.T) {
	a := newAccident(t)
	name := a.backup.Partitions[0].Segments[1].Name
	intact, err := a.v.Store.Get(t.Context(), name)
	must(t, err)
	must(t, a.v.Store.Delete(t.Context(), []string{name}))
	_, err = a.restore(a.v, TopicOptions{})
	if !errors.As(err, new(*LossError)) || a.trySend() == nil {
		t.Fatalf("it accepts producers after %v", err)
	}
	_, err = a.restore(a.v, TopicOptions{As: "shop.forced", AllowLoss: true})
	if _, pending := PendingRestore(a.describe("forced").Derived); pending || !errors.As(err, new(*LossError)) {
		t.Errorf("a forced restore: pending = %t, %v", pending, err)
	}
	must(t, a.v.Store.Put(t.Context(), name, intact))
	_, err = a.restore(a.v, TopicOptions{})
	must(t, err)
	a.wantRecords("orders")
}

func TestRefusedTopicRestoresChangeNothing(t *testing.T) {
	a := newAccident(t)
	config := func(key, value string) wire.Options { return wire.Options{}.Set(key, wire.StringValue(value)) }
	for want, o := range map[string]TopicOptions{
		"no backup in":         {Topic: "unknown"},
		"backup not found":     {Backup: "unknown"},
		"schema ids":           {As: "_schemas"},
		"cannot be the Kafka":  {As: "__consumer_offsets"},
		"a/b":                  {As: "a/b"},
		"shop.bills exists":    {As: "shop.bills"},
		"retention.mss":        {Configs: config("retention.mss", "1")},
		"cannot be overridden": {Configs: config("kafka_name", "x")},
		"390 of 410":           {Configs: config("retention.bytes", "1")},
	} {
		_, err := a.restore(a.v, o)
		wantError(t, err, want)
	}
	topics, err := a.c.KafkaTopics(t.Context())
	must(t, err)
	if len(topics) != 1 {
		t.Errorf("topics: %+v", topics)
	}
}

func TestTopicRestoreChecksTheFreeSpace(t *testing.T) {
	a := newAccident(t)
	a.backup.Partitions[1].Segments[0].Size = 1 << 60
	must(t, a.v.putManifest(t.Context(), manifestName(a.backup.ID, extension), a.backup))
	_, err := a.restore(a.v, TopicOptions{AllowDeletion: true})
	a.wantIs(err, ErrNoSpace)
}

func TestTopicRestoreIsPaced(t *testing.T) {
	a := newAccident(t)
	began := time.Now()
	plan, err := a.restore(a.v, TopicOptions{Rate: uint64(a.backup.Bytes) * 2})
	must(t, err)
	if took := time.Since(began); took < 400*time.Millisecond {
		t.Errorf("%d bytes took %v", plan.Source.Bytes, took)
	}
}

func TestShares(t *testing.T) {
	t.Parallel()
	sizes := []int64{50, 10, 40}
	fair := []int64{fairShare(sizes, wire.Unlimited), fairShare(sizes, 100), fairShare(sizes, 90), fairShare(sizes, 70), fairShare(sizes, 9)}
	if want := []int64{math.MaxInt64, math.MaxInt64, 40, 30, 3}; !slices.Equal(fair, want) {
		t.Errorf("fair shares: %v, want %v", fair, want)
	}
	largest := []uint64{largestShare(sizes, 3, 1), largestShare(sizes, 3, 3), largestShare(sizes, 3, 5), largestShare(sizes, 1, 3)}
	if want := []uint64{100, 100, 90, 50}; !slices.Equal(largest, want) {
		t.Errorf("largest shares: %v, want %v", largest, want)
	}
}
