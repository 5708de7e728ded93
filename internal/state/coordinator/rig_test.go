package coordinator

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

const (
	session   = 10 * time.Second
	rebalance = time.Minute
)

var (
	alice = Caller{User: User{1, 100}, Check: func(Key) (bool, bool) { return true, true }}

	errWaiting = errors.New("no reply yet")
)

// rig is a leader and a follower with a log that commits when the test says so.
type rig struct {
	t                *testing.T
	now              time.Duration
	leader, follower *Machine
	ids              int
}

func newMachine() *Machine { return New(Config{Notify: func() {}, Lost: func(uint64) {}}) }

func newRig(t *testing.T) *rig {
	r := &rig{t: t, now: 1000 * time.Hour, leader: newMachine(), follower: newMachine()}
	r.want(r.leader.Lead(1, true), nil)
	return r
}

func (r *rig) want(got, want error) {
	r.t.Helper()
	if !errors.Is(got, want) {
		r.t.Fatalf("got %v, want %v", got, want)
	}
}

func (r *rig) do(f func(*Leader)) {
	r.t.Helper()
	if !r.leader.Do(r.now, f) {
		r.t.Fatal("no leader")
	}
}

// replicate commits and applies what the leader has written.
func (r *rig) replicate() {
	r.t.Helper()
	for _, w := range r.leader.Writes() {
		e := record.Entry{Data: r.leader.Admit(w)}
		r.want(errors.Join(r.leader.Apply(e, []replica.Request{w}), r.follower.Apply(e, nil)), nil)
	}
	if !bytes.Equal(r.leader.Checkpoint(nil), r.follower.Checkpoint(nil)) {
		r.t.Fatal("the replicas differ")
	}
}

func (r *rig) pass(d time.Duration) {
	r.t.Helper()
	r.now += d
	r.do(func(l *Leader) { l.Tick() })
	r.replicate()
}

// failover elects a replica that has been restored from the follower's checkpoint.
func (r *rig) failover() {
	r.t.Helper()
	r.want(r.leader.Lead(1, false), nil)
	r.leader = newMachine()
	r.want(errors.Join(r.leader.Restore(nil, r.follower.Checkpoint(nil), 0), r.leader.Lead(2, true)), nil)
	if got, want := r.leader.state.size, r.follower.state.size; got.total != want.total || !maps.Equal(got.byOwner, want.byOwner) {
		r.t.Fatalf("size %v after a restore, was %v", got, want)
	}
}

type reply[T any] struct {
	value T
	err   error
}

func await[T any](t *testing.T) (*reply[T], func(T, error)) {
	r := &reply[T]{err: errWaiting}
	return r, func(value T, err error) {
		if !errors.Is(r.err, errWaiting) {
			t.Errorf("second reply %v after %v", err, r.err)
		}
		r.value, r.err = value, err
	}
}

func instance(name string) func(*Join) { return func(j *Join) { j.Member.Instance = name } }

func protocols(names ...string) func(*Join) {
	return func(j *Join) {
		j.Member.Protocols = nil
		for _, name := range names {
			j.Member.Protocols = append(j.Member.Protocols, Protocol{name, []byte("topics")})
		}
	}
}

// join joins group g. New members are called m1, m2 and so on.
func (r *rig) join(id string, changes ...func(*Join)) *reply[Joined] {
	j := Join{Group: "g", ProtocolType: "consumer", Member: Member{ID: id, SessionTimeout: session, RebalanceTimeout: rebalance}}
	if protocols("range")(&j); id == "" {
		r.ids++
		j.NewID = fmt.Sprint("m", r.ids)
	}
	for _, change := range changes {
		change(&j)
	}
	result, done := await[Joined](r.t)
	r.do(func(l *Leader) { l.Join(alice, j, done) })
	return result
}

func from(id string, generation int32) Membership { return Membership{"g", id, "", generation, true} }

func (r *rig) sync(id string, generation int32) *reply[Synced] {
	result, done := await[Synced](r.t)
	s := Sync{Membership: from(id, generation), Assignments: map[string][]byte{"m1": []byte("one"), "m2": []byte("two")}}
	r.do(func(l *Leader) { l.Sync(alice, s, done) })
	return result
}

func (r *rig) heartbeat(m Membership) (err error) {
	r.do(func(l *Leader) { err = l.Heartbeat(alice, m) })
	return err
}

// stabilize forms generation 1 of m1, its leader, and m2.
func (r *rig) stabilize(first, second func(*Join)) {
	r.t.Helper()
	r.join("", first)
	r.join("", second)
	r.pass(InitialDelay)
	synced := r.sync("m1", 1)
	r.replicate()
	r.want(synced.err, nil)
}

func stableRig(t *testing.T) *rig {
	r := newRig(t)
	r.stabilize(instance(""), instance(""))
	return r
}

// write runs an operation whose reply is an error, and replicates it.
func (r *rig) write(f func(*Leader, func(error))) error {
	result := errWaiting
	r.do(func(l *Leader) { f(l, func(err error) { result = err }) })
	r.replicate()
	return result
}

func (r *rig) commit(m Membership, offsets ...Offset) error {
	return r.write(func(l *Leader, done func(error)) { l.Commit(alice, m, offsets, done) })
}

func (r *rig) leave(leaver Leaver) error {
	return r.write(func(l *Leader, done func(error)) {
		results, err := l.Leave(alice, "g", []Leaver{leaver})
		done(errors.Join(append(results, err)...))
	})
}

func offset(partition uint32, value int64) Offset {
	return Offset{Key: Key{Partition{ID: partition}, 5}, Offset: value}
}

func (r *rig) offsets(who Caller) (offsets []Offset, err error) {
	r.do(func(l *Leader) { offsets, err = l.Offsets(who, "g") })
	return offsets, err
}

// wantGroup compares the phase, generation and members of g.
func (r *rig) wantGroup(want string) {
	r.t.Helper()
	r.do(func(l *Leader) {
		r.t.Helper()
		d, err := l.Describe(alice, "g")
		got := fmt.Sprint(d.Phase, " ", d.Number)
		for _, m := range d.Members {
			got += " " + m.ID
		}
		if err != nil {
			got = err.Error()
		}
		if got != want {
			r.t.Fatalf("the group is %q, want %q", got, want)
		}
	})
}
