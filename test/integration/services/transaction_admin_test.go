package services

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/admin/transactionadmin"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// operator inspects transactions with the Go client.
type operator struct {
	*client.Client

	t *testing.T
}

// ids returns all pages of a list.
func (o operator) ids(q wire.ListTransactions) (ids []string) {
	o.t.Helper()
	for {
		page, err := o.Transactions(o.t.Context(), q)
		if err != nil || q.Limit > 0 && len(page.Transactions) > int(q.Limit) {
			o.t.Fatalf("%+v: %+v, %v", q, page, err)
		}
		for _, t := range page.Transactions {
			ids = append(ids, t.ID)
		}
		if q.After = page.Next; q.After == "" {
			if int(page.Total) != len(ids) {
				o.t.Errorf("the total is %d, and the pages have %d", page.Total, len(ids))
			}
			return ids
		}
	}
}

func (o operator) describe(id string) *wire.TransactionDetails {
	o.t.Helper()
	d, err := o.DescribeTransaction(o.t.Context(), id)
	if err != nil {
		o.t.Fatalf("describe %q: %v", id, err)
	}
	return d
}

func (o operator) wantBlocked(topic string, unavailable uint32, want ...string) {
	o.t.Helper()
	stream := "kafka"
	if topic == "" {
		stream = ""
	}
	blocked, err := o.BlockedPartitions(o.t.Context(), stream, topic)
	if err != nil {
		o.t.Fatal(err)
	}
	var got []string
	for _, p := range blocked.Partitions {
		got = append(got, fmt.Sprintf("%s/%d %d-%d %s %t", p.Topic, p.PartitionID, p.FirstOffset, p.End, p.TransactionalID, p.Incomplete))
	}
	if !slices.Equal(got, want) || blocked.Unavailable != unavailable {
		o.t.Errorf("blocked: %q and %d unavailable, want %q and %d", got, blocked.Unavailable, want, unavailable)
	}
}

func transactionMetrics(n *fleet.Nodes) (sum transactionadmin.TransactionMetrics) {
	for _, s := range n.S {
		m := s.Admin.Transactions.TransactionMetrics()
		sum.IDs, sum.Open, sum.PendingMarkers = sum.IDs+m.IDs, sum.Open+m.Open, sum.PendingMarkers+m.PendingMarkers
		sum.Committed, sum.Aborted, sum.OldestAge = sum.Committed+m.Committed, sum.Aborted+m.Aborted, max(sum.OldestAge, m.OldestAge)
		sum.BlockedOffsets, sum.Blocked = sum.BlockedOffsets+m.BlockedOffsets, append(sum.Blocked, m.Blocked...)
	}
	return sum
}

func TestOperatorListsTransactionsInPages(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, k := fleet.StartRawKafka(f)
		o := operator{f.Connect(1), t}
		if _, err := o.DescribeTransaction(t.Context(), "a"); !errors.Is(err, client.ErrNotFound) || o.ids(wire.ListTransactions{}) != nil {
			t.Errorf("before the first producer: %v", err)
		}
		open := []string{"a/b", "..", "line\nbreak", "<script>", "007"}
		all := slices.Clone(open)
		for _, id := range open {
			p := k.Producer(id)
			k.Want("produce", p.Produce(12, 0, 0, "x"), nil)
		}
		for i := range 40 {
			all = append(all, fmt.Sprint("idle-", i))
			k.Producer(all[len(all)-1])
		}
		slices.Sort(all)
		for _, limit := range []uint32{0, 1, 2, 45} {
			if got := o.ids(wire.ListTransactions{Limit: limit}); !slices.Equal(got, open) {
				t.Errorf("open, in pages of %d: %q", limit, got)
			}
			if got := o.ids(wire.ListTransactions{All: true, Limit: limit}); !slices.Equal(got, all) {
				t.Errorf("all, in pages of %d: %q", limit, got)
			}
		}
		if got := o.ids(wire.ListTransactions{All: true, Prefix: "idle-3", Limit: 4}); len(got) != 11 {
			t.Errorf("with a prefix: %q", got)
		}
		for _, id := range open {
			if err := o.AbortTransaction(t.Context(), o.describe(id).Transaction); err != nil || o.describe(id).State != "CompleteAbort" {
				t.Errorf("abort %q: %v", id, err)
			}
		}
		k.WantCommitted("t", 0)
	})
}

func TestOperatorAbortsTheTransactionThatBlocksConsumers(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		createTopicOn(k, "alone", 2)
		o, ctx := operator{f.Connect(0), t}, t.Context()
		p, later := k.Producer("stuck"), k.Producer("later")
		k.Want("produce", p.Produce(12, 0, 0, "first"), nil)
		first := o.describe("stuck").Transaction
		k.Want("commit", p.Commit(5), nil)
		if err := o.AbortTransaction(ctx, first); !errors.Is(err, client.ErrTransactionNotOpen) {
			t.Errorf("abort after the commit: %v", err)
		}
		k.Want("produce", p.Produce(12, 0, 0, "aborted"), nil)
		k.Want("offset", p.SendOffset(5, "g", 1), nil)
		p.Topic = "alone"
		k.Want("produce", p.Produce(12, 0, 0, "aborted"), nil)
		k.Want("produce", later.Produce(12, 0, 0, "second"), nil)
		if err := o.AbortTransaction(ctx, first); !errors.Is(err, client.ErrTransactionNotOpen) {
			t.Errorf("a late abort of the previous transaction: %v", err)
		}
		time.Sleep(20 * time.Second)

		o.wantBlocked("", 0, "t/0 2-4 stuck false", "alone/0 0-1 stuck false")
		o.wantBlocked("alone", 0, "alone/0 0-1 stuck false")
		d := o.describe("later")
		if d.User != "iggy" || d.Age < 20e6 || d.GroupOffsets || len(d.Partitions) != 1 || d.Partitions[0].FirstOffset != 3 {
			t.Errorf("later: %+v", d)
		}
		if d = o.describe("stuck"); d.State != "Ongoing" || !d.GroupOffsets || d.PartitionsCount != 2 || d.Partitions[1].Topic != "alone" {
			t.Errorf("stuck: %+v", d)
		}
		m := transactionMetrics(n)
		if m.IDs != 2 || m.Open != 2 || m.Committed != 1 || m.BlockedOffsets != 3 || len(m.Blocked) != 2 ||
			min(m.OldestAge, m.Blocked[0].Age) < 20*time.Second || m.Blocked[0].Age > 30*time.Second {
			t.Errorf("metrics: %+v", m)
		}

		for range 2 {
			if err := o.AbortTransaction(ctx, d.Transaction); err != nil {
				t.Fatal(err)
			}
		}
		o.wantBlocked("", 0, "t/0 3-5 later false")
		k.Want("commit after the abort", p.Commit(5), kerr.ProducerFenced)
		k.Want("commit", later.Commit(5), nil)
		k.WantCommitted("t", 0, "first", "second")
		if m := transactionMetrics(n); m.Aborted != 1 || m.BlockedOffsets != 0 {
			t.Errorf("metrics: %+v", m)
		}
	})
}

func TestOperatorIsToldWhatIsUnavailable(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		createTopicOn(k, "alone", 2)
		createTopicOn(k, "here", 0)
		o, ctx := operator{f.Connect(0), t}, t.Context()
		p := k.Producer(idAwayFrom(k, 2))
		for _, p.Topic = range []string{"alone", "here"} {
			k.Want("produce", p.Produce(12, 0, 0, "a"), nil)
		}
		n.Halt(2)
		time.Sleep(10 * time.Second)
		d := o.describe(p.Name)
		if len(d.Partitions) != 2 || d.Partitions[0].Blocked() != wire.UnknownOffset || d.Partitions[1].Blocked() != 1 {
			t.Errorf("with a dead participant: %+v", d)
		}
		o.wantBlocked("", 2, "here/0 0-1 "+p.Name+" false")
		if err := o.AbortTransaction(ctx, d.Transaction); err != nil || o.describe(p.Name).State != "PrepareAbort" {
			t.Errorf("abort with a dead participant: %v", err)
		}
		o.wantBlocked("here", 0)
		first, second := n.S[0].Admin.Transactions, n.S[1].Admin.Transactions
		if pending := first.TransactionMetrics().PendingMarkers + second.TransactionMetrics().PendingMarkers; pending != 2 {
			t.Errorf("%d pending markers", pending)
		}

		// No coordinator has a quorum now. The node is asked directly, since it sends its clients away.
		n.Halt(1)
		time.Sleep(10 * time.Second)
		asking, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		if list, err := first.ListTransactions(asking, store.Client{}, &wire.ListTransactions{}); err != nil || !list.Incomplete {
			t.Errorf("without coordinators: %+v, %v", list, err)
		}
		number := txn.Number(d.Number)
		_, unreachable := first.FindTransactions(asking, store.Client{}, []txn.Number{number})
		if !unreachable[number.Coordinator()] {
			t.Error("the coordinator counts as reachable")
		}
		if _, _, err := first.DescribeTransaction(asking, store.Client{}, p.Name); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Errorf("describe without the coordinator: %v", err)
		}
	})
}

func TestOperatorNeedsTheCoordinatorsPermissions(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, k := fleet.StartRawKafka(f)
		k.CreateTopic("hidden")
		root, ctx := operator{f.Connect(0), t}, t.Context()
		permissions := &wire.Permissions{Streams: []wire.StreamPermissions{ // stream 0, topic 0
			{Topics: []wire.TopicPermissions{{ReadTopic: true, SendMessages: true}}},
		}}
		user := wire.CreateUser{Username: "alice", Password: "password", Status: wire.UserActive, Permissions: permissions}
		if _, err := root.CreateUser(ctx, user); err != nil {
			t.Fatal(err)
		}
		conn, err := client.Connect(ctx, "iggy://alice:password@"+fleet.HostOf(1)+":8090", client.WithDialer(f.Dialer()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		alice, asAlice := operator{conn, t}, k.Another()
		asAlice.Login = "\x00alice\x00password"
		foreign, own := k.Producer("root's"), asAlice.Producer("alice's")
		k.Want("produce", foreign.Produce(12, 0, 0, "a"), nil)
		k.Want("produce", own.Produce(12, 1, 0, "a"), nil)
		manager := fleet.RawProducer{RawKafka: k, Name: own.Name, ID: own.ID, Epoch: own.Epoch, Topic: "hidden"}
		k.Want("produce", manager.Produce(12, 0, 0, "a"), nil)

		if got := alice.ids(wire.ListTransactions{All: true}); !slices.Equal(got, []string{"alice's"}) {
			t.Errorf("alice lists %q", got)
		}
		if d := alice.describe("alice's"); d.PartitionsCount != 2 || len(d.Partitions) != 1 || d.Partitions[0].Topic != "t" {
			t.Errorf("alice sees %+v", d)
		}
		alice.wantBlocked("", 0, "t/0 0-1  false", "t/1 0-1 alice's false")
		_, describeErr := alice.DescribeTransaction(ctx, "root's")
		_, blockedErr := alice.BlockedPartitions(ctx, "kafka", "hidden")
		for i, err := range []error{describeErr, blockedErr, alice.AbortTransaction(ctx, root.describe("root's").Transaction)} {
			if !errors.Is(err, wire.ErrUnauthorized) {
				t.Errorf("request %d: %v", i, err)
			}
		}
		if err := root.DeleteTopic(ctx, "kafka", "hidden"); err != nil {
			t.Fatal(err)
		}
		d := root.describe("alice's")
		if err := alice.AbortTransaction(ctx, d.Transaction); err != nil || d.User != "alice" || len(d.Partitions) != 1 {
			t.Errorf("abort of %+v: %v", d, err)
		}
	})
}
