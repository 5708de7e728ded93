package coordinator

import (
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// newBudgetedRig returns a rig whose leader charges a budget.
func newBudgetedRig(t *testing.T, budget *Budget) *rig {
	r := newRig(t)
	r.leader = New(Config{Notify: func() {}, Budget: budget})
	r.want(r.leader.Lead(1, true), nil)
	return r
}

func groupsAccount(size int64) *memory.Account {
	account := &memory.New(memory.Unlimited, 1, 0)[memory.Groups]
	account.Size = size
	return account
}

// alone is write without the follower, whose comparison would cost too much with many ids.
func (r *rig) alone(f func(*Leader, func(error))) error {
	result := errWaiting
	r.leader.Do(r.now, func(l *Leader) { f(l, func(err error) { result = err }) })
	for _, w := range r.leader.Writes() {
		if err := r.leader.Apply(record.Entry{Data: r.leader.Admit(w)}, []replica.Request{w}); err != nil {
			r.t.Fatal(err)
		}
	}
	return result
}

func (r *rig) initAlone(who Caller, id string) error {
	return r.alone(func(l *Leader, done func(error)) {
		l.InitProducer(who, InitRequest{id, time.Hour, txn.NoProducer, r.fresh()}, func(_ txn.Producer, err error) { done(err) })
	})
}

func (r *rig) addAlone(id string, participants ...txn.Participant) error {
	return r.alone(func(l *Leader, done func(error)) {
		request := txn.GrantRequest{ID: id, Producer: l.state.transactions.byID[id].producer, Participants: participants, Add: true}
		l.Grant(alice, request, func(_ txn.Number, err error) { done(err) })
	})
}

// fillIDs creates ids with a prefix until the user is refused, and returns their number.
func (r *rig) fillIDs(who Caller, prefix string) (n int) {
	r.t.Helper()
	for ; ; n++ {
		if err := r.initAlone(who, fmt.Sprintf("%s%06d", prefix, n)); err != nil {
			r.want(err, command.ErrTooManyTransactions)
			return n
		}
	}
}

func (r *rig) has(id string) bool { return r.leader.state.transactions.byID[id] != nil }

func (r *rig) expireIDs() {
	r.do(func(l *Leader) { l.Expire(func(Key) bool { return false }) })
	r.settle()
}

func TestIdleIDsExpire(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	must(r, r.startEnd(p, commitV1)) // its markers stay pending
	r.want(errors.Join(r.initID(alice, "idle"), r.initID(bob, "used"), r.initID(bob, "raced")), nil)
	r.pass(TransactionalIDRetention)
	r.expireIDs()
	wantEqual(r, r.has("idle"), true)
	r.want(r.initID(bob, "used"), nil)
	r.pass(time.Second)
	r.do(func(l *Leader) {
		l.InitProducer(bob, InitRequest{"raced", time.Minute, txn.NoProducer, r.fresh()}, func(txn.Producer, error) {})
	})
	raced := r.loseOutcomes()
	r.do(func(l *Leader) { l.Expire(func(Key) bool { return false }) })
	r.applyEntries(raced)
	r.settle()
	wantEqual(r, [...]bool{r.has("t"), r.has("idle"), r.has("used"), r.has("raced")}, [...]bool{true, false, true, true})

	r.deliverMarkers()
	r.pass(TransactionalIDRetention + time.Second)
	r.expireIDs()
	r.failover()
	wantEqual(r, r.leader.HasTransactions() || r.leader.state.transactions.size.total != 0, false)
	wantEqual(r, r.leader.state.transactions.last, n)
	wantEqual(r, r.outcome(n), txn.Forgotten)
}

func TestIDFromTheFutureDoesNotShieldOthers(t *testing.T) {
	r, wall := newRig(t), clock.NewManual(2e15)
	r.leader.cfg.Clock = wall
	r.want(r.initID(alice, "future"), nil)
	wall.Jump(-100 * TransactionalIDRetention)
	r.want(r.initID(alice, "idle"), nil)
	wall.Advance(TransactionalIDRetention + time.Second)
	r.expireIDs()
	wantEqual(r, r.has("idle"), false)
}

func TestIDsFromTheFutureAgeByTheMonotonicClock(t *testing.T) {
	for _, failover := range []bool{false, true} {
		r, wall := newBudgetedRig(t, NewBudget(groupsAccount(1<<20))), clock.NewManual(2e15)
		r.leader.cfg.Clock = wall
		r.tick()
		r.now += 2 * evictionAge // the leader's own age does not count
		r.fillIDs(alice, "a")
		wall.Jump(-100 * TransactionalIDRetention)
		if failover {
			r.want(errors.Join(r.leader.Lead(0, false), r.leader.Lead(0, true)), nil)
		}
		r.want(r.initAlone(alice, "b000000"), command.ErrTooManyTransactions)
		r.now += evictionAge
		r.want(r.initAlone(alice, "b000000"), command.ErrTooManyTransactions)
		r.now += time.Second
		r.want(r.initAlone(alice, "b000000"), nil)
		wantEqual(r, [...]bool{r.has("a000000"), r.has("a000001")}, [...]bool{false, true})
	}
}

func TestIdleIDsAreEvictedWhileTheClockDelaysExpiry(t *testing.T) {
	r := newBudgetedRig(t, NewBudget(groupsAccount(1<<20)))
	r.leader.cfg.Clock = heldClock{clock.NewManual(2e15)}
	r.fillIDs(alice, "a")
	r.now += time.Minute
	r.want(r.initAlone(alice, "a000000"), nil)

	r.now += evictionAge - time.Minute
	r.want(r.initAlone(alice, "b000000"), command.ErrTooManyTransactions)
	r.now += time.Second
	r.fillIDs(alice, "b")
	wantEqual(r, [...]bool{r.has("a000000"), r.has("a000001"), r.has("b000000")}, [...]bool{true, false, true})
}

func TestFullCoordinatorEvictsTheOwnersIdleIDs(t *testing.T) {
	account := groupsAccount(1 << 20)
	r := newBudgetedRig(t, NewBudget(account))
	r.want(r.initAlone(bob, "bob"), nil)
	n := r.fillIDs(alice, "a")
	wantEqual(r, account.Full(), 1)
	r.want(r.addAlone("a000000", partitionA), nil) // her ids still work, and so do other users
	r.want(errors.Join(r.initAlone(alice, "a000001"), r.initAlone(bob, "bob2")), nil)

	r.now += evictionAge
	r.want(r.initAlone(alice, "b000000"), command.ErrTooManyTransactions)
	r.now += time.Second
	r.want(r.initAlone(alice, "b000000"), nil)
	wantEqual(r, [...]bool{r.has("a000001"), r.has("a000002"), r.has("a000003")}, [...]bool{true, false, true})
	wantEqual(r, account.Full(), 2)
	wantEqual(r, r.fillIDs(alice, "b"), n-1)
	wantEqual(r, r.has("a000000") && r.has("bob"), true)
}

func TestRequestsInFlightCountAgainstTheLimit(t *testing.T) {
	account := groupsAccount(1 << 20)
	r := newBudgetedRig(t, NewBudget(account))
	r.do(func(l *Leader) {
		for i := range 5000 {
			l.InitProducer(alice, InitRequest{strconv.Itoa(i), time.Hour, txn.NoProducer, r.fresh()}, func(txn.Producer, error) {})
		}
	})
	r.settle()
	if used := account.Used(); used > account.Size/4 || used < account.Size/5 {
		t.Errorf("one user's ids take %d of %d bytes", used, account.Size)
	}
}

func TestTransactionalIDsLeaveHalfOfTheAccountToGroups(t *testing.T) {
	account := groupsAccount(1 << 20)
	budget := NewBudget(account)
	rigs := []*rig{newBudgetedRig(t, budget), newBudgetedRig(t, budget)}
	for i := range 20 {
		rigs[i%2].fillIDs(Caller{User: User{uint32(10 + i), 1}}, fmt.Sprint(i, "-"))
	}
	used := account.Used()
	if used > account.Size/2 || used < account.Size*45/100 {
		t.Errorf("ids take %d of %d bytes", used, account.Size)
	}
	r := rigs[0]
	r.want(r.leader.Restore(nil, r.leader.Checkpoint(nil), 0), nil)
	wantEqual(r, account.Used(), used)
	r.want(r.alone(func(l *Leader, done func(error)) { l.Commit(alice, noMember, []Offset{offset(0, 1)}, done) }), nil)
	rigs[0].leader.Close()
	rigs[1].leader.Close()
	wantEqual(r, account.Used(), 0)
}

func heapInUse() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// wantHeapCovered compares the heap's growth since before with what has been charged for it.
func wantHeapCovered(t *testing.T, r *rig, account *memory.Account, before int64) {
	t.Helper()
	heap := heapInUse() - before
	t.Logf("heap %d, account %d", heap, account.Used())
	if heap > account.Used()*5/4 {
		t.Errorf("the heap has grown by %d bytes, but the account by %d", heap, account.Used())
	}
	runtime.KeepAlive(r)
}

func TestAMillionIDsStayWithinTheAccount(t *testing.T) {
	ids := 1_000_000
	if testing.Short() {
		ids /= 10
	}
	account := groupsAccount(512 << 20)
	r, before, refused := newBudgetedRig(t, NewBudget(account)), heapInUse(), 0
	for i := range ids { // too fast at first, and later slow enough for eviction
		if i > ids/2 {
			r.now += 50 * time.Millisecond
		}
		if err := r.initAlone(alice, "flink-sink-"+strconv.Itoa(1e7+i)); errors.Is(err, command.ErrTooManyTransactions) {
			refused++
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if last := "flink-sink-" + strconv.Itoa(1e7+ids-1); refused == 0 || !r.has(last) || account.Used() > maxTransactionBytes/2 {
		t.Errorf("%d ids were refused, and the others take %d bytes", refused, account.Used())
	}
	wantHeapCovered(t, r, account, before)
}

func TestThousandsOfOpenTransactions(t *testing.T) {
	const open = 5000
	account := groupsAccount(512 << 20)
	r, before := newBudgetedRig(t, NewBudget(account)), heapInUse()
	for i := range open {
		id := strconv.Itoa(i)
		r.want(errors.Join(r.initAlone(alice, id), r.addAlone(id, partitionA), r.addAlone(id, partitionB, txn.GroupCoordinator(0))), nil)
		r.want(r.alone(func(l *Leader, done func(error)) {
			stored := l.state.transactions.byID[id]
			commit := PendingCommit{noMember, stored.producer, stored.number, []Offset{offset(uint32(i), 1)}}
			l.CommitPending(alice, l.BeginGrant(), commit, done)
		}), nil)
	}
	wantHeapCovered(t, r, account, before)
	r.want(r.follower.Restore(nil, r.leader.Checkpoint(nil), 0), nil)
	r.pass(time.Hour)
	wantEqual(r, r.leader.TransactionStats().PendingMarkers, 3*open)
	due := r.leader.Markers()
	r.do(func(l *Leader) {
		for _, d := range due {
			l.EndOffsets(d.Marker, func(bool, error) {})
			l.MarkersApplied(d.Marker.Number)
		}
	})
	r.settle()
	wantEqual(r, r.leader.TransactionStats(), TransactionStats{IDs: open, TimedOut: open})
	wantEqual(r, len(r.leader.PendingTransactions()), 0)
}

func TestPendingOffsetsAreLimited(t *testing.T) {
	account := groupsAccount(1 << 20)
	r := newBudgetedRig(t, NewBudget(account))
	commit := func(n txn.Number) error {
		return r.alone(func(l *Leader, done func(error)) {
			l.CommitPending(alice, l.BeginGrant(), PendingCommit{noMember, producer(1, 0), n, []Offset{offset(0, 1)}}, done)
		})
	}
	r.want(r.alone(func(l *Leader, done func(error)) { l.Commit(alice, noMember, []Offset{offset(0, 1)}, done) }), nil)
	var err error
	for n := txn.Number(1); err == nil && n < 10000; n++ {
		err = commit(n)
	}
	r.want(err, ErrOffsetsFull)
	wantEqual(r, account.Used() < account.Size*3/4, true)
}

// Tick must find its work without the indexes that have idle ids.
func TestTickDoesNotVisitIdleIDs(t *testing.T) {
	r := newRig(t)
	r.begin()
	table := &r.leader.state.transactions
	for i := range txn.Number(100) { // a visit would panic
		table.byID[fmt.Sprint(i)], table.byNumber[i] = nil, nil
	}
	r.now += transactionTimeout
	wantEqual(r, r.tick(), true)
	wantEqual(r, len(r.leader.Writes()), 1)
}

func BenchmarkTick(b *testing.B) {
	for _, idle := range []int{0, 100_000} {
		b.Run(fmt.Sprint(idle, " idle ids"), func(b *testing.B) {
			m := newMachine()
			for i := range idle {
				r := logRecord{kind: recordInit, group: strconv.Itoa(i), transactionFields: transactionFields{producer: txn.NoProducer}}
				_ = m.state.apply(&r) // a new id is never refused
			}
			_ = m.Lead(1, true)
			m.Do(0, func(*Leader) {})
			for b.Loop() {
				m.Do(0, func(l *Leader) { l.Tick() })
			}
		})
	}
}
