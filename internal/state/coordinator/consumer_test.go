package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

func TestPartitionMovesOnlyAfterItsRelease(t *testing.T) {
	r := newConsumerRig(t)
	a, b := r.consumer("a"), r.consumer("b")
	a.Assignor = "range"
	a.want("2: t0 t1 t2 t3")
	b.want("3:")
	a.want("2: t0 t1")
	a.wantUnacknowledged("2: t0 t1")
	a.Owned = nil
	a.wantUnacknowledged("2: t0 t1")
	waiting := b.send()
	if len(waiting.value.Assignment) > 0 || waiting.value.Interval != 100*time.Millisecond {
		t.Errorf("a member that waits is told %+v", waiting.value)
	}
	r.wantGroup("Reconciling 3 a b")
	a.want("3: t0 t1")
	b.want("3: t2 t3")
	r.wantGroup("Stable 3 a b")

	b.Topics, b.Owned = nil, nil
	if idle := b.send(); idle.err != nil || idle.value.HasAssignment || idle.value.Interval != time.Second || len(r.leader.Writes()) > 0 {
		t.Errorf("a heartbeat without a change: %+v", idle)
	}
	b.Generation = LeaveEpoch
	r.want(b.beat(), nil)
	a.want("4: t0 t1 t2 t3")
}

// librdkafka queues an assignment while it is busy, and reports its partitions only when they have changed.
func TestPartitionsThatWereNeverTakenNeedNoRelease(t *testing.T) {
	for name, takeAway := range map[string]func(*consumerRig, *consumer){
		"a member joins": func(r *consumerRig, _ *consumer) {
			b := r.consumer("b")
			b.Topics = []string{"u"}
			r.want(b.beat(), nil)
		},
		"the subscription changes": func(_ *consumerRig, a *consumer) { a.Pattern = new("") },
		"the topic is deleted":     func(r *consumerRig, _ *consumer) { r.changeCatalog(func(c *testCatalog) { delete(c.sizes, "u") }) },
		"the topic is denied":      func(r *consumerRig, _ *consumer) { r.changeCatalog(func(c *testCatalog) { c.denied["/a u"] = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newConsumerRig(t)
			a := r.consumer("a")
			a.Pattern = new("u")
			a.want("2: t0 t1 t2 t3")
			r.changeCatalog(func(c *testCatalog) { c.sizes["u"] = 1 })
			a.want("3: t0 t1 t2 t3 u0")
			takeAway(r, a)
			a.wantUnacknowledged("4: t0 t1 t2 t3")
			a.Owned = nil
			r.failover()
			r.keepAlive(2*rebalance, a)
		})
	}
}

// librdkafka ignores the partitions of a topic id that it cannot resolve, so it sends no list when they are assigned or revoked.
func TestUnresolvablePartitionsNeedNoRelease(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*testCatalog)
		want   string
	}{
		"deleted":   {func(c *testCatalog) { delete(c.sizes, "u") }, "4: t0 t1 t2 t3"},
		"denied":    {func(c *testCatalog) { c.denied["/a u"] = true }, "4: t0 t1 t2 t3"},
		"purged":    {func(c *testCatalog) { c.purges["u"]++ }, "4: t0 t1 t2 t3 u0"},
		"discarded": {func(c *testCatalog) { c.discards++ }, "3:"}, // t has a new id too, and was confirmed
	} {
		t.Run(name, func(t *testing.T) {
			r, a := rigWithUnconfirmedPartition(t)
			r.changeCatalog(c.change)
			a.wantUnacknowledged(c.want)
		})
	}
	t.Run("deleted after the revocation", func(t *testing.T) {
		r, a := rigWithUnconfirmedPartition(t)
		a.Pattern = new("")
		a.wantUnacknowledged("3: t0 t1 t2 t3") // it may be about to take u0
		r.changeCatalog(func(c *testCatalog) { delete(c.sizes, "u") })
		a.wantUnacknowledged("4: t0 t1 t2 t3")
	})
	t.Run("confirmed", func(t *testing.T) {
		r, a := rigWithUnconfirmedPartition(t)
		a.want("3: t0 t1 t2 t3 u0")
		a.Owned = nil
		r.changeCatalog(func(c *testCatalog) { c.purges["u"]++ })
		for range 2 {
			a.wantUnacknowledged("3: t0 t1 t2 t3")
		}
	})
}

// rigWithUnconfirmedPartition has a member that has confirmed the partitions of t, has then been given u0, and sends no further list.
func rigWithUnconfirmedPartition(t *testing.T) (*consumerRig, *consumer) {
	r := newConsumerRig(t)
	a := r.consumer("a")
	a.Pattern = new("u")
	a.want("2: t0 t1 t2 t3")
	a.want("2: t0 t1 t2 t3")
	a.Owned = nil
	r.changeCatalog(func(c *testCatalog) { c.sizes["u"] = 1 })
	a.wantUnacknowledged("3: t0 t1 t2 t3 u0")
	return r, a
}

func TestMemberEpochs(t *testing.T) {
	r := newConsumerRig(t)
	a, _ := r.pair("")
	a.Generation = 2 // the reply was lost
	a.want("3: t0 t1")
	a.Generation, a.Owned[PartitionID{[16]byte{'t'}, 2}] = 2, true
	r.want(a.beat(), ErrFencedEpoch)
	a.Generation = 4
	r.want(a.beat(), ErrFencedEpoch)
	a.Generation, a.MemberID = 3, "unknown"
	r.want(a.beat(), ErrUnknownMember)
}

func TestConsumerTimeouts(t *testing.T) {
	t.Run("session", func(t *testing.T) {
		r := newConsumerRig(t)
		a, b := r.pair("")
		r.keepAlive(ConsumerSessionTimeout-1, a)
		r.wantGroup("Stable 3 a b")
		r.pass(1)
		a.want("4: t0 t1 t2 t3")
		r.want(b.beat(), ErrUnknownMember)
	})
	t.Run("revocation", func(t *testing.T) {
		r := newConsumerRig(t)
		a, b := r.consumer("a"), r.consumer("b")
		a.want("2: t0 t1 t2 t3")
		a.adopt()
		r.want(b.beat(), nil)
		r.keepAlive(rebalance, a, b)
		r.want(a.beat(), ErrUnknownMember)
		b.want("4: t0 t1 t2 t3")
	})
	t.Run("assignment", func(t *testing.T) {
		r := newConsumerRig(t)
		joined := r.consumer("a").send()
		if r.pass(maxTargetWait); joined.err != nil || joined.value.Epoch != 1 || len(joined.value.Assignment) > 0 {
			t.Errorf("a join without a target: %+v", joined)
		}
		r.wantGroup("Assigning 1 a")
	})
}

func TestStaticConsumerKeepsItsPartitions(t *testing.T) {
	r := newConsumerRig(t)
	a, b := r.pair("b")
	successor := r.consumer("c")
	successor.Instance, successor.Assignor, successor.Host = "b", "range", b.Host
	r.want(successor.beat(), ErrUnreleasedInstance)
	a.Generation = StaticLeaveEpoch
	r.want(a.beat(), ErrNotStatic)
	a.Generation, b.Generation = 3, StaticLeaveEpoch
	r.want(b.beat(), nil)
	r.want(b.commit(3, 2), ErrStaleEpoch)
	r.failover()
	r.keepAlive(ConsumerSessionTimeout-1, a)
	successor.want("3: t2 t3")
	b.Generation = 3
	r.want(b.beat(), ErrFencedInstance)
	r.wantGroup("Stable 3 a c")
}

func TestCommitsOfConsumersAreFenced(t *testing.T) {
	r := newConsumerRig(t)
	a, b := r.pair("")
	r.want(a.commit(3, 0), nil)
	r.want(a.commit(2, 0), nil)
	r.want(a.commit(2, 2), ErrStaleEpoch)
	r.want(a.commit(4, 0), ErrStaleEpoch)
	r.want(b.commit(2, 2), ErrStaleEpoch)
	r.want(r.commit(from("", -1), offset(0, 1)), ErrUnknownMember)
	pending := func(epoch int32, partition uint32) error {
		return r.commitPending(from("a", epoch), 16, Offset{Key: Key{Partition: Partition{Stream: 't', ID: partition}}})
	}
	r.want(pending(2, 0), nil)
	r.want(pending(2, 2), ErrIllegalGeneration)
}

func TestPendingCommitWithOnlyAnInstanceIDIsFenced(t *testing.T) {
	r := newConsumerRig(t)
	r.pair("pod")
	zombie := from("", -1)
	r.want(r.commitPending(zombie, 16, offset(0, 1)), nil)
	zombie.Instance = "pod"
	r.want(r.commitPending(zombie, 16, offset(0, 1)), ErrFencedInstance)
	zombie.Instance = "other"
	r.want(r.commitPending(zombie, 16, offset(0, 1)), ErrUnknownMember)
}

// The member releases t2 and t3, and is told in the same reply to release t1.
func TestEveryReleaseFencesTheFormerOwner(t *testing.T) {
	r := newConsumerRig(t)
	a := r.consumer("a")
	a.Assignor = "range"
	a.want("2: t0 t1 t2 t3")
	r.want(r.consumer("b").beat(), nil)
	a.want("2: t0 t1")
	r.want(errors.Join(r.consumer("c").beat(), r.consumer("d").beat()), nil)
	a.want("3: t0")
	r.want(a.commit(2, 3), ErrStaleEpoch)
	r.want(a.commit(2, 1), nil)
}

func TestOffsetFromBeforeAPurgeIsDropped(t *testing.T) {
	r := newConsumerRig(t)
	a := r.consumer("a")
	a.want("2: t0 t1 t2 t3")
	r.changeCatalog(func(c *testCatalog) { c.purges["t"]++ })
	a.want("2:")
	r.want(a.commit(2, 0), nil)
	if offsets, _ := r.offsets(alice); len(offsets) > 0 {
		t.Errorf("the purged topic has the offsets %+v", offsets)
	}
	a.want("3: t0 t1 t2 t3")
	r.want(a.commit(3, 0), nil)
	if offsets, _ := r.offsets(alice); len(offsets) != 1 {
		t.Errorf("the offsets are %+v", offsets)
	}
}

func TestTransactionCommitsAllOffsetsOrNone(t *testing.T) {
	for name, change := range map[string]func(*testCatalog){
		"purged":  func(c *testCatalog) { c.purges["t"]++ },
		"deleted": func(c *testCatalog) { delete(c.sizes, "t") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newConsumerRig(t)
			r.catalog.sizes["u"] = 1
			a := r.consumer("a")
			a.Topics = []string{"t", "u"}
			commit := func(topics ...uint32) error {
				var offsets []Offset
				for _, topic := range topics {
					offsets = append(offsets, Offset{Key: Key{Partition: Partition{Stream: topic}}, Offset: 7})
				}
				return r.commitPending(a.Membership, 16, offsets...)
			}
			a.want("2: t0 t1 t2 t3 u0")
			r.changeCatalog(change)
			r.want(commit('t'), ErrIllegalGeneration)
			a.want("2: u0")
			r.want(commit('u', 't'), ErrIllegalGeneration)
			if pending := r.leader.PendingTransactions(); len(pending) > 0 {
				t.Errorf("offsets of %+v are pending", pending)
			}
			r.want(commit('u'), nil)
			if a.adopt(); r.catalog.sizes["t"] > 0 {
				a.want("3: t0 t1 t2 t3 u0")
				r.want(commit('u', 't'), nil)
			}
		})
	}
}

func TestPartitionHasOneOwnerAcrossTopicIDs(t *testing.T) {
	r := newConsumerRig(t)
	a := r.consumer("a")
	a.Assignor = "range"
	a.want("2: t0 t1 t2 t3")
	r.changeCatalog(func(c *testCatalog) { c.discards++ })
	b := r.consumer("b")
	b.want("4:")
	a.want("2:")
	r.want(errors.Join(a.commit(2, 0), a.commit(2, 2)), nil)
	a.want("4: t0 t1")
	b.want("4: t2 t3")
	if offsets, _ := r.offsets(alice); len(offsets) != 1 || offsets[0].ID != 2 {
		t.Errorf("the offsets are %+v", offsets)
	}
}

func TestTargetFollowsTopicsAndPermissions(t *testing.T) {
	r := newConsumerRig(t)
	r.catalog.sizes = map[string]int32{"t": 1, "u": 1, "tu": 1}
	a, b := r.consumer("a"), r.consumer("b")
	a.Topics, a.Pattern, b.Topics = nil, new(`t|v|\Qw`), []string{"u"}
	a.want("2: t0")
	r.changeCatalog(func(*testCatalog) {})
	a.want("2: t0")
	r.changeCatalog(func(c *testCatalog) { c.sizes["w"] = 2 })
	a.want("3: t0 w0 w1")
	r.changeCatalog(func(c *testCatalog) { c.denied["/a w"], c.denied["/a u"] = true, true })
	a.want("3: t0")
	a.want("4: t0")
	a.Pattern = new("u")
	a.want("4:")
	a.want("5:")
	b.want("6: u0")
}

func TestFailoverOfConsumersMovesNothing(t *testing.T) {
	r := newConsumerRig(t)
	a, b := r.pair("")
	r.want(a.commit(3, 0), nil)
	r.failover()
	early := a.send()
	if r.pass(maxTargetWait); early.err != nil || len(early.value.Assignment) != 2 {
		t.Errorf("before the first assignment of the term: %+v", early)
	}
	first := r.leader.NextAssignment()
	if r.do(func(l *Leader) { l.FinishAssignment(first) }); !first.NeedsSync { // not computed, so it is repeated
		t.Error("the first assignment of a term may use an old catalog")
	}
	b.want("3: t2 t3")
	a.want("3: t0 t1")
	r.wantGroup("Stable 3 a b")
	if committed := r.follower.Committed(); len(committed) != 1 || committed[0].Members != 2 || len(r.follower.AssignedInTopic("t")) != 1 {
		t.Errorf("the follower has %+v and %+v", committed, r.follower.Assigned())
	}
}

func TestFailedRecordIsRepairedBeforeTheNextReply(t *testing.T) {
	r := newConsumerRig(t)
	a, b := r.pair("")
	b.Generation = LeaveEpoch
	left := b.send()
	r.leader.Writes()[0].Fail(nil)
	r.want(left.err, ErrUnavailable)
	a.want("4: t0 t1 t2 t3")
	r.failover()
	r.settle()
	r.wantGroup("Stable 4 a")
}

func TestLostRecordLeavesOneOwner(t *testing.T) {
	r := newConsumerRig(t)
	a, b := r.pair("")
	b.Generation = LeaveEpoch
	b.send()
	r.leader.Writes() // corrupt on all replicas
	a.send()
	r.settle()
	r.failover()
	b.Generation, b.Topics, b.Owned = 3, nil, nil
	b.wantUnacknowledged("5:")
}

func TestConsumerGroupLimits(t *testing.T) {
	t.Run("members", func(t *testing.T) {
		r := newConsumerRig(t)
		for i := range MaxMembers {
			r.consumer(fmt.Sprint(i)).send()
		}
		r.want(r.consumer("last").send().err, ErrGroupFull)
	})
	t.Run("partitions", func(t *testing.T) {
		r := newConsumerRig(t)
		a, b := r.consumer("a"), r.consumer("b")
		a.want("2: t0 t1 t2 t3")
		r.catalog.sizes["u"], b.Topics = maxGroupBytes/partitionOverhead, []string{"u"}
		r.want(b.beat(), ErrGroupFull)
		a.want("2: t0 t1 t2 t3")
		a.Generation = LeaveEpoch
		r.want(a.beat(), nil)
		if r.do(func(*Leader) {}); r.leader.leader.activeSize.total != 0 || len(r.leader.leader.active) > 0 {
			t.Errorf("an empty group is charged %d bytes", r.leader.leader.activeSize.total)
		}
	})
}

func TestGroupWithConsumersDoesNotExpire(t *testing.T) {
	r := newConsumerRig(t)
	a, _ := r.pair("")
	r.want(a.commit(3, 0), nil)
	r.follower.state.expire("g", r.now+time.Hour)
	r.want(r.write(func(l *Leader, done func(error)) { l.Delete(alice, "g", done) }), ErrGroupNotEmpty) // it compares the replicas
}

func TestEmptyGroupTakesTheTypeOfItsNextMember(t *testing.T) {
	r := newConsumerRig(t)
	a := r.consumer("a")
	a.want("2: t0 t1 t2 t3")
	r.want(errors.Join(a.commit(2, 0), r.leave(Leaver{MemberID: "a"})), nil)
	joined := r.join("")
	if r.pass(InitialDelay); joined.err != nil || joined.value.Leader != "m1" || joined.value.Number != 3 {
		t.Fatalf("joined as %+v", joined)
	}
	r.want(r.leave(Leaver{MemberID: "m1"}), nil)
	r.consumer("b").want("5: t0 t1 t2 t3")
	if offsets, _ := r.offsets(alice); len(offsets) != 1 {
		t.Errorf("the offsets are %+v", offsets)
	}
}

// classicRig has a stable classic group whose only member, m1, has all partitions in generation 1.
func classicRig(t *testing.T, instanceID string, userData ...byte) *consumerRig {
	r := newConsumerRig(t)
	r.join("", classicJoin(), instance(instanceID))
	r.pass(InitialDelay)
	r.syncClassic("m1", 1, userData...)
	return r
}

func TestMixedGroup(t *testing.T) {
	r := classicRig(t, "")
	z := r.consumer("z")
	z.Assignor = "range"
	z.want("2:")
	r.want(r.heartbeat(from("m1", 1)), ErrRebalancing)
	r.rejoinClassic("m1", "1: 0 1", classicJoin(0, 1, 2, 3))
	z.want("2:")
	r.rejoinClassic("m1", "2: 0 1", classicJoin(0, 1))
	z.want("2: t2 t3")
	r.want(r.heartbeat(from("m1", 2)), nil)
	r.want(r.heartbeat(from("m1", 1)), ErrIllegalGeneration)
	r.want(r.join("", classicJoin(), func(j *Join) { j.ProtocolType = "connect" }).err, ErrInconsistentProtocol)
	r.want(r.join("", classicJoin(), func(j *Join) { j.Member.Protocols[0].Name = "other" }).err, ErrInconsistentProtocol)

	r.changeCatalog(func(c *testCatalog) { c.sizes["t"] = 5 }) // the epoch of m1 stays behind
	z.Generation = LeaveEpoch
	r.want(z.beat(), nil)
	r.want(r.commit(from("m1", 2), offset(0, 1)), nil)
	r.want(r.heartbeat(from("m1", 2)), ErrRebalancing)
	r.failover()
	r.wantGroup("PreparingRebalance 3 m1")
	joined := r.join("m1", classicJoin(0, 1))
	if r.pass(InitialDelay); joined.value.Leader != "m1" || joined.value.Protocol != "sticky" {
		t.Errorf("joined as %+v", joined)
	}
}

func TestClassicMemberMustJoinWhenAsked(t *testing.T) {
	r := classicRig(t, "")
	z := r.consumer("z")
	z.want("2:")
	for range rebalance / (5 * time.Second) {
		r.want(r.heartbeat(from("m1", 1)), ErrRebalancing)
		r.keepAlive(5*time.Second, z)
	}
	r.want(r.heartbeat(from("m1", 1)), ErrUnknownMember)
}

func TestRemovedClassicMemberLearnsThatItLostItsPartitions(t *testing.T) {
	r := classicRig(t, "")
	z := r.consumer("z")
	z.want("2:")
	r.keepAlive(rebalance, z)
	r.want(r.heartbeat(from("m1", 1)), ErrUnknownMember)
	joined := r.join("m1", classicJoin(0, 1, 2, 3))
	r.settle()
	r.want(joined.err, ErrUnknownMember)

	// A client that still names its former partitions can join as a new member.
	joined = r.join("", classicJoin(0, 1, 2, 3), func(j *Join) { j.RequireID = true })
	r.settle()
	r.want(joined.err, nil)
}

func TestStaticMemberChangesItsProtocol(t *testing.T) {
	r := classicRig(t, "i")
	z := r.consumer("z")
	z.Instance = "i"
	z.want("1: t0 t1 t2 t3")
	z.Generation = StaticLeaveEpoch
	r.want(z.beat(), nil)
	joined := r.join("", classicJoin(), instance("i"))
	if r.settle(); joined.err != nil || joined.value.Leader != "m2" {
		t.Errorf("joined as %+v", joined)
	}
}

func TestConversionKeepsWhatCooperativeMembersOwn(t *testing.T) {
	r := classicRig(t, "")
	r.join("m1", classicJoin(0, 1, 2, 3))
	r.settle()
	r.wantGroup("CompletingRebalance 2 m1")
	r.consumer("z").want("3:")
}

func TestConversionIsRefused(t *testing.T) {
	r := classicRig(t, "", 1)
	z := r.consumer("z")
	r.want(z.beat(), ErrNotConvertible)
	z.CatalogSynced = false
	r.want(z.beat(), ErrUnavailable)
	r.wantGroup("Stable 1 m1")
}

func TestConsumerRecordFormat(t *testing.T) {
	u32 := func(n byte) []byte { return []byte{n, 0, 0, 0} }
	u64 := func(n byte) []byte { return append(u32(n), 0, 0, 0, 0) }
	text := func(s string) []byte { return append(u32(byte(len(s))), s...) }
	data := slices.Concat(
		[]byte{13}, text("g"), u32(1), u64(2), u64(3), []byte{1}, u32(9),
		text("m"), text("i"), text("c"), text("h"), u64(4), u64(5), u32(0), text(""),
		u32(6), u64(7), text("r"), text("range"), u32(1), text("t"), text("u.*"), u32(8), u32(7), []byte{1},
		u32(1), u64(42), u64(0), text("t"), u64(10), u64(11), u32(1), u32(3), u32(2), u32(0),
	)
	want := logRecord{kind: recordConsumer, group: "g", user: User{1, 2}, time: 3}
	want.epoch, want.consumers = 9, []*ConsumerMember{{
		Member: Member{ID: "m", Instance: "i", ClientID: "c", Host: "h", SessionTimeout: 4, RebalanceTimeout: 5}, User: User{6, 7},
		Rack: "r", Assignor: "range", Topics: []string{"t"}, Pattern: "u.*", Epoch: 8, PreviousEpoch: 7, Away: true,
		Assigned: []AssignedPartition{{&Topic{[16]byte{42}, "t", 10, 11}, 3, 2}},
	}}
	if got, err := decodeRecord(data); err != nil || !slices.Equal(want.append(nil), data) || !slices.Equal(got.append(nil), data) {
		t.Errorf("encoded as %v, decoded as %+v: %v", want.append(nil), got, err)
	}
	for n := range data {
		if _, err := decodeRecord(data[:n]); !errors.Is(err, errCorrupt) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
	data[26] = shareGroupType + 1 // the type of the group
	err := newMachine().Apply(record.Entry{Data: append(record.AppendControl(nil, record.KindCoordinator, nil), data...)}, nil)
	if !errors.Is(err, replica.ErrUnknownEntry) {
		t.Errorf("a group of a newer type: %v", err)
	}
}

func TestNamedTopicGoesToOtherMembersOnlyIfNoneMayReadIt(t *testing.T) {
	r := newConsumerRig(t)
	r.catalog.denied["/a t"] = true
	a, b := r.consumer("a"), r.consumer("b")
	a.want("2: t0 t1 t2 t3")
	b.want("3:")
	a.want("2:")
	a.want("3:")
	b.want("3: t0 t1 t2 t3")
}

func TestConversionsDoNotKeepADeadClassicMemberAlive(t *testing.T) {
	r := classicRig(t, "")
	for range 3 {
		z := r.consumer("z")
		r.want(z.beat(), nil)
		z.Generation = LeaveEpoch
		r.want(z.beat(), nil)
		r.pass(session / 2)
	}
	r.want(r.heartbeat(from("m1", 1)), ErrUnknownMember)
}
