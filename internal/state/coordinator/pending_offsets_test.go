package coordinator

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

var noMember = from("", -1)

func (r *rig) commitPending(m Membership, n txn.Number, offsets ...Offset) error {
	return r.write(func(l *Leader, done func(error)) {
		l.CommitPending(alice, l.BeginGrant(), PendingCommit{m, producer(1, 0), n, offsets}, done)
	})
}

func (r *rig) endOffsets(n txn.Number, commit bool) bool {
	r.t.Helper()
	result, done := await[bool](r.t)
	r.do(func(l *Leader) { l.EndOffsets(txn.Marker{Number: n, Commit: commit}, done) })
	return must(r, result)
}

// describeOffsets returns the committed offsets of a group as partition=offset, and then the partitions with pending ones.
func (r *rig) describeOffsets(group string) string {
	var words []string
	r.do(func(l *Leader) {
		offsets, _ := l.Offsets(alice, group)
		for _, o := range offsets {
			words = append(words, fmt.Sprint(o.ID, "=", o.Offset))
		}
		for _, k := range l.PendingOffsets(group) {
			words = append(words, fmt.Sprint(k.ID, "?"))
		}
	})
	return strings.Join(words, " ")
}

func TestPendingOffsetsFollowTheirMarker(t *testing.T) {
	for commit, want := range map[bool]string{true: "0=21 1=30", false: "0=10"} {
		r := newRig(t)
		r.want(r.commit(noMember, offset(0, 10)), nil)
		r.want(r.commitPending(noMember, 16, offset(0, 20), offset(1, 30)), nil)
		r.want(r.commitPending(noMember, 16, offset(0, 21)), nil)
		r.want(r.commitPending(noMember, 32, offset(2, 40)), nil)
		r.failover()
		wantEqual(r, r.describeOffsets("g"), "0=10 0? 1? 2?")
		open := []txn.Open{{Producer: producer(1, 0), Number: 16, Superseded: true}, {Producer: producer(1, 0), Number: 32}}
		wantEqual(r, slices.Equal(r.leader.PendingTransactions(), open) && r.follower.PendingTransactions() == nil, true)
		wantEqual(r, r.endOffsets(32, false) && r.endOffsets(16, commit), true)
		wantEqual(r, r.endOffsets(16, true), false)
		wantEqual(r, r.describeOffsets("g"), want)
		wantEqual(r, r.leader.HasTransactions(), false)
		wantEqual(r, r.leader.Checkpoint(nil)[0], 1)
	}
}

func TestPendingCommitChecksMembership(t *testing.T) {
	r := newRig(t)
	r.want(r.commitPending(from("m1", 1), 16, offset(0, 1)), ErrIllegalGeneration)
	r.stabilize(instance("i1"), instance(""))
	r.want(r.commitPending(from("m1", 1), 16, offset(0, 1)), nil)
	r.want(r.commitPending(noMember, 16, offset(0, 1)), nil)
	r.want(r.commitPending(from("m1", 0), 16, offset(0, 1)), ErrIllegalGeneration)
	r.want(r.commitPending(from("m1", -1), 16, offset(0, 1)), ErrIllegalGeneration)
	r.want(r.commitPending(from("gone", 1), 16, offset(0, 1)), ErrUnknownMember)
	r.want(r.commitPending(Membership{"g", "gone", "i1", 1, true}, 16, offset(0, 1)), ErrFencedInstance)
	r.want(r.commitPending(Membership{Generation: -1}, 16, offset(0, 1)), ErrInvalidGroupID)
	r.join("m1", instance("i1"))
	r.join("m2")
	r.wantGroup("CompletingRebalance 2 m1 m2")
	r.want(r.commitPending(from("m1", 2), 16, offset(0, 1)), nil)
}

func TestMarkerCancelsGrantsInProgress(t *testing.T) {
	r := newRig(t)
	var ticket Ticket
	begin := func() { r.do(func(l *Leader) { ticket = l.BeginGrant() }) }
	commit := func(n txn.Number) error {
		return r.write(func(l *Leader, done func(error)) {
			l.CommitPending(alice, ticket, PendingCommit{noMember, producer(1, 0), n, []Offset{offset(0, 1)}}, done)
		})
	}
	r.want(commit(16), command.ErrStaleGrant)
	begin()
	r.do(func(l *Leader) { l.EndOffsets(txn.Marker{Number: 16}, func(bool, error) {}) }) // not yet applied
	r.want(commit(16), command.ErrStaleGrant)
	r.want(commit(32), nil)

	begin()
	for i := range txn.Number(rememberedMarkers) {
		r.endOffsets(100+i, false)
	}
	r.want(commit(100), command.ErrStaleGrant)
	r.want(commit(48), nil)
	r.endOffsets(99, false)
	r.want(commit(100), command.ErrStaleGrant)

	begin()
	r.want(errors.Join(r.leader.Lead(1, false), r.leader.Lead(3, true)), nil)
	r.want(commit(64), command.ErrStaleGrant)
}

func TestMarkerEndsOffsetsInFlight(t *testing.T) {
	r := newRig(t)
	r.do(func(l *Leader) {
		l.CommitPending(alice, l.BeginGrant(), PendingCommit{noMember, producer(1, 0), 16, []Offset{offset(0, 1)}}, func(error) {})
	})
	wantEqual(r, r.endOffsets(16, true), true)
	wantEqual(r, r.describeOffsets("g"), "0=1")
}

func TestPendingOffsetsAndExpiry(t *testing.T) {
	r := newRig(t)
	expire := func(void func(Key) bool) { r.do(func(l *Leader) { l.Expire(void) }); r.settle() }
	r.want(r.commit(noMember, offset(0, 1)), nil)
	r.want(r.commitPending(noMember, 16, offset(1, 2), offset(2, 3)), nil)
	r.pass(OffsetRetention + time.Second)
	expire(func(k Key) bool { return k.ID == 1 })
	wantEqual(r, r.describeOffsets("g"), "2?")
	r.endOffsets(16, true)
	expire(func(Key) bool { return false })
	wantEqual(r, r.describeOffsets("g"), "2=3") // its retention counts from the marker
}

func TestPendingOffsetOfAnEarlierIncarnationIsDropped(t *testing.T) {
	r := newRig(t)
	purged := offset(0, 0)
	purged.Incarnation++
	r.want(errors.Join(r.commitPending(noMember, 16, purged), r.commitPending(noMember, 32, offset(0, 7))), nil)
	r.endOffsets(16, true)
	r.endOffsets(32, true)
	wantEqual(r, r.describeOffsets("g"), "0=0")
	r.want(r.commitPending(noMember, 48, offset(0, 7)), ErrUnavailable)
}

func TestPendingOffsetsRespectGroupPermissions(t *testing.T) {
	r := newRig(t)
	r.want(r.commitPending(noMember, 16, offset(0, 1)), nil)
	r.want(r.write(func(l *Leader, done func(error)) {
		l.CommitPending(bob, l.BeginGrant(), PendingCommit{noMember, producer(2, 0), 32, []Offset{offset(0, 2)}}, done)
	}), ErrUnauthorized)
	denied := Caller{User: alice.User, Check: func(Key) (bool, bool) { return true, false }}
	r.want(r.write(func(l *Leader, done func(error)) { l.Delete(denied, "g", done) }), ErrUnauthorized)
}

// The model keeps every change, and lets the last one count that is neither aborted nor pending.
func TestPendingOffsetsAgainstAModel(t *testing.T) {
	type change struct {
		group     string
		partition uint32
		value     int64      // 0 = a deletion
		pending   txn.Number // 0 = in effect
	}
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	r, open, groups := newRig(t), []txn.Number{1, 2, 3}, []string{"g", "h"}
	var history []change
	for step := range int64(3000) {
		c, i := change{groups[random.IntN(2)], random.Uint32N(3), step + 1, 0}, random.IntN(len(open))
		m, o := Membership{Group: c.group, Generation: -1}, offset(c.partition, c.value)
		switch op := random.IntN(20); {
		case op < 10:
			r.want(r.commitPending(m, open[i], o), nil)
			c.pending = open[i]
			history = append(history, c)
		case op < 12:
			r.want(r.commit(m, o), nil)
			history = append(history, c)
		case op < 13:
			r.want(r.write(func(l *Leader, done func(error)) { l.DeleteOffsets(alice, c.group, []Key{o.Key}, done) }), nil)
			history = append(history, change{c.group, c.partition, 0, 0})
		case op < 14:
			_ = r.write(func(l *Leader, done func(error)) { l.Delete(alice, c.group, done) }) // it may not exist
			history = append(history, change{c.group, 0, 0, 0}, change{c.group, 1, 0, 0}, change{c.group, 2, 0, 0})
		case op < 19:
			if r.endOffsets(open[i], op < 17); op >= 17 {
				history = slices.DeleteFunc(history, func(c change) bool { return c.pending == open[i] })
			}
			for j := range history {
				if history[j].pending == open[i] {
					history[j].pending = 0
				}
			}
			open[i] = slices.Max(open) + 1
		default:
			r.failover()
			wantEqual(r, reflect.DeepEqual(r.leader.PendingTransactions(), pendingOf(r.follower)), true)
		}
		for _, group := range groups {
			var committed, pending []string
			for partition := range uint32(3) {
				for _, c := range slices.Backward(history) {
					if c.group != group || c.partition != partition {
						continue
					} else if c.pending != 0 {
						pending = append(pending, fmt.Sprint(partition, "?"))
						continue
					} else if c.value != 0 {
						committed = append(committed, fmt.Sprint(partition, "=", c.value))
					}
					break
				}
			}
			wantEqual(r, r.describeOffsets(group), strings.Join(append(committed, slices.Compact(pending)...), " "))
		}
	}
}

// pendingOf returns what a follower would list as the leader.
func pendingOf(m *Machine) []txn.Open {
	m.leading = true
	defer func() { m.leading = false }()
	return m.PendingTransactions()
}
