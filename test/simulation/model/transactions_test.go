package model

import "testing"

// other is a second partition, of a topic that keeps everything.
var other = Partition{Topic: "other"}

// write stores a message of a transaction in the script's partition.
func (s *script) write(t *Transaction, offset uint64) Record {
	return s.send(Send{Transaction: t}, Acknowledged, offset)
}

func (s *script) begin() *Transaction { return s.Begin(Transaction{ID: "id"}) }

func (s *script) commit(t *Transaction, outcome Outcome) {
	s.Commit(t)
	s.End(t, outcome)
}

// readFinally reads the script's partition once all transactions have ended.
func (s *script) readFinally(records ...Record) {
	s.TransactionsEnded()
	s.readAll(records...)
}

func (s *script) readUncommitted(records ...Record) {
	s.Read(Read{Partition: only, Span: Span{s.now(), s.now()}, Records: records, EndAsOf: s.clock, Checks: NoLoss, Uncommitted: true})
}

func (s *script) backUp(records ...Record) {
	s.Read(Read{Partition: only, Span: Span{s.now(), s.now()}, Records: records, EndAsOf: s.clock, Checks: Backups})
}

func (s *script) damageCoordinators(d Damage) {
	s.Damage("a", d, Coordinators)
	s.Damage("b", d, Coordinators)
}

// process consumes messages of the script's partition in a transaction, whose output is in the other partition.
func (s *script) process(outcome Outcome, inputs ...Record) (readOutput func()) {
	t := s.begin()
	for _, m := range inputs {
		s.Consume(t, "processor", only, m)
	}
	out := s.Send(Send{Partition: other, Transaction: t})
	s.Finish(out, Acknowledged, uint64(out.ID))
	s.commit(t, outcome)
	return func() {
		s.Read(Read{Partition: other, Span: Span{s.now(), s.now()}, From: out.offset, Records: []Record{{out.offset, out.ID}}})
	}
}

// committedAndLost acknowledges a commit, and loses its message after some damage.
func committedAndLost(damage func(*script)) func(*script) {
	return func(s *script) {
		t := s.begin()
		s.write(t, 0)
		s.commit(t, Acknowledged)
		damage(s)
		s.readFinally()
	}
}

// missedUncommitted commits a message that survives a number of power failures. A reader of uncommitted messages then misses it.
func missedUncommitted(failures int) func(*script) {
	return func(s *script) {
		t := s.begin()
		m := s.write(t, 0)
		s.commit(t, Acknowledged)
		s.readAll(m)
		for range failures {
			s.destroy(Unflushed, 0)
		}
		s.TransactionsEnded()
		s.readUncommitted()
	}
}

// skippedAndLaterRead has a reader pass a transaction with an unknown outcome, which is committed after some damage.
func skippedAndLaterRead(damage func(*script)) func(*script) {
	return func(s *script) {
		t := s.begin()
		m := s.write(t, 0)
		s.commit(t, Unknown)
		later := s.ack(2)
		s.readAll(later)
		damage(s)
		s.readFinally(m, later)
	}
}

// seenAndHidden has a reader skip a committed message that was read before its partition became corrupt.
func seenAndHidden(then func(*script)) func(*script) {
	return func(s *script) {
		before, t := s.ack(0), s.begin()
		m, after := s.write(t, 1), s.ack(2)
		s.commit(t, Acknowledged)
		s.readAll(before, m, after)
		s.damage(Corrupt, "a", "b")
		then(s)
		s.readFinally(before, after)
	}
}

// readWithoutCommit reads an open transaction after the coordinators have lost entries, and another one of its id has been committed.
func readWithoutCommit(between func(*script)) func(*script) {
	return func(s *script) {
		m := s.write(s.begin(), 0)
		s.damageCoordinators(Lost)
		between(s)
		s.commit(s.begin(), Acknowledged)
		s.readFinally(m)
	}
}

// heldBack sends a timed message after that of a transaction, which then ends or not. No reader gets the message.
func heldBack(end func(*script, *Transaction)) func(*script) {
	return func(s *script) {
		s.TimeReader("reader", only.Topic)
		t := s.begin()
		s.write(t, 0)
		s.send(Send{Timed: true}, Acknowledged, 1)
		end(s, t)
		s.clock += StallBound
		s.Healthy(0, []Partition{only})
	}
}

func TestVerdictsOnTransactions(t *testing.T) {
	for _, tt := range []struct {
		name    string
		cleanup Cleanup
		events  func(*script)
		want    Invariant
	}{
		{"committed", KeepAll, func(s *script) { t := s.begin(); m := s.write(t, 0); s.commit(t, Acknowledged); s.readFinally(m) }, ""},
		{"marker on its way", KeepAll, func(s *script) { t := s.begin(); s.write(t, 0); s.commit(t, Acknowledged); s.readAll() }, ""},
		{"committed and lost", KeepAll, committedAndLost(func(*script) {}), NoLoss},
		{"decision lost in a power failure", KeepAll, committedAndLost(func(s *script) { s.damageCoordinators(Unflushed) }), NoLoss},
		{"decision lost with the disks", KeepAll, committedAndLost(func(s *script) { s.damageCoordinators(Lost) }), ""},
		{"corrupt marker", KeepAll, seenAndHidden(func(*script) {}), NoLoss},
		{"corrupt marker reported", KeepAll, seenAndHidden(func(s *script) { s.MarkerLost("") }), ""},
		{"committed with its producer's next one", KeepAll, readWithoutCommit(func(*script) {}), ""},
		{"committed by another producer", KeepAll, readWithoutCommit(func(s *script) { s.Initialized("id") }), Atomicity},
		{"coordinator that should have stopped", KeepAll, committedAndLost(func(s *script) { s.StopCoordinator() }), NoLoss},
		{"loss accepted", KeepAll, committedAndLost(func(s *script) { s.AcceptCoordinatorLoss() }), ""},
		{"marker lost", KeepAll, committedAndLost(func(s *script) { s.Settle(s.now()); s.damage(Unflushed, "a", "b") }), ""},
		{"marker destroyed, and its message compacted", Compacted, missedUncommitted(1), ""},
		{"marker destroyed without compaction", KeepAll, missedUncommitted(1), NoLoss},
		{"marker intact, and its message compacted", Compacted, missedUncommitted(0), NoLoss},
		{"lost by a producer that started after the damage", KeepAll, func(s *script) {
			s.damageCoordinators(Lost)
			s.Recovered(nil)
			s.Initialized("id")
			committedAndLost(func(*script) {})(s)
		}, NoLoss},
		{"committed and skipped", KeepAll, func(s *script) {
			t := s.begin()
			s.write(t, 0)
			s.commit(t, Acknowledged)
			s.readAll(s.ack(2))
		}, NoLoss},
		{"committed without offsets and lost", KeepAll, func(s *script) {
			t := s.begin()
			s.send(Send{Transaction: t}, Acknowledged, NoOffset)
			s.commit(t, Acknowledged)
			s.readFinally()
		}, NoLoss},
		{"aborted", KeepAll, func(s *script) { s.write(s.begin(), 0); s.readFinally(s.ack(2)) }, ""},
		{"aborted and read", KeepAll, func(s *script) { s.readAll(s.write(s.begin(), 0)) }, Atomicity},
		{"refused and read", KeepAll, func(s *script) { t := s.begin(); m := s.write(t, 0); s.commit(t, Refused); s.readAll(m) }, Atomicity},
		{"read while open", KeepAll, func(s *script) { t := s.begin(); s.readAll(s.write(t, 0)); s.commit(t, Acknowledged) }, Atomicity},
		{"aborted and read after a loss in the partition", KeepAll, func(s *script) {
			s.damage(Lost, "a", "b")
			s.readAll(s.write(s.begin(), 0))
		}, Atomicity},
		{"delayed batch of version 1 after a purge", KeepAll, func(s *script) {
			s.Reset(only)
			s.readAll(s.write(s.Begin(Transaction{KeepsEpoch: true}), 0))
		}, ""},
		{"aborted and read as uncommitted", KeepAll, func(s *script) { s.readUncommitted(s.write(s.begin(), 0)) }, ""},
		{"aborted and hidden from a reader of everything", KeepAll, func(s *script) { s.write(s.begin(), 0); s.readUncommitted() }, NoLoss},
		{"resent", KeepAll, func(s *script) {
			t := s.Begin(Transaction{Resends: true})
			m := s.write(t, 2)
			s.commit(t, Acknowledged)
			s.readUncommitted(Record{0, m.Send}, m)
			s.readFinally(m)
		}, ""},
		{"resent and committed twice", KeepAll, func(s *script) {
			t := s.Begin(Transaction{Resends: true})
			m := s.write(t, 2)
			s.commit(t, Acknowledged)
			s.readFinally(Record{0, m.Send}, m)
		}, OneHistory},
		{"unknown and absent", KeepAll, func(s *script) { t := s.begin(); s.write(t, 0); s.commit(t, Unknown); s.readFinally() }, ""},
		{"torn", KeepAll, func(s *script) {
			t := s.begin()
			m := s.write(t, 0)
			s.send(Send{Transaction: t}, Unknown, 0)
			s.commit(t, Unknown)
			s.readFinally(m)
		}, NoLoss},
		{"skipped and later read", KeepAll, skippedAndLaterRead(func(*script) {}), NoLoss},
		{"abort lost", KeepAll, skippedAndLaterRead(func(s *script) { s.damageCoordinators(Lost) }), ""},
		{"zombie is not told", KeepAll, func(s *script) { s.NotFenced("id", nil) }, Atomicity},
		{"zombie commits", KeepAll, func(s *script) { t := s.begin(); s.write(t, 0); s.Initialized("id"); s.commit(t, Acknowledged) }, Atomicity},
		{"taken over during the commit", KeepAll, func(s *script) {
			t := s.begin()
			m := s.write(t, 0)
			s.commit(t, Unknown)
			s.Initialized("id")
			s.readFinally(m)
		}, ""},

		{"held back", KeepAll, func(s *script) { s.write(s.begin(), 0); s.ack(1); s.readAll() }, ""},
		{"held back by a later transaction", KeepAll, func(s *script) { s.ack(0); s.write(s.begin(), 1); s.readAll() }, NoLoss},
		{"the end falls", KeepAll, func(s *script) { s.write(s.begin(), 0); s.readAll(s.ack(1)); s.readAll() }, NoLoss},
		{"a backup does not wait", KeepAll, func(s *script) { s.write(s.begin(), 0); s.ack(1); s.backUp() }, Backups},
		{"a backup misses a commit", KeepAll, func(s *script) { t := s.begin(); s.write(t, 0); s.commit(t, Acknowledged); s.backUp() }, Backups},
		{"a backup precedes a commit", KeepAll, func(s *script) { t := s.begin(); s.write(t, 0); s.backUp(); s.commit(t, Acknowledged) }, ""},
		{"stall while open", KeepAll, heldBack(func(*script, *Transaction) {}), ""},
		{"stall after the abort", KeepAll, heldBack(func(s *script, t *Transaction) { s.End(t, Refused) }), NoStall},
		{"stall after a refused commit", KeepAll, heldBack(func(s *script, t *Transaction) { s.Commit(t); s.MustAbort(t) }), ""},
		{"stall after a refused commit and the abort", KeepAll, heldBack(func(s *script, t *Transaction) {
			s.Commit(t)
			s.MustAbort(t)
			s.End(t, Refused)
		}), NoStall},
		{"visible after a refused commit", KeepAll, func(s *script) {
			t := s.begin()
			m := s.write(t, 0)
			s.Commit(t)
			s.MustAbort(t)
			s.readAll(m)
		}, Atomicity},
		{"stall after another reader has passed", KeepAll, heldBack(func(s *script, _ *Transaction) {
			s.Read(Read{Partition: only, Span: Span{s.now(), s.now()}, Records: []Record{{1, 1}}})
		}), NoStall},
		{"outcome forgotten", KeepAll, func(s *script) { s.Reset(only); s.MarkerLost("") }, TransactionsEnd},
		{"outcome forgotten after a loss", KeepAll, func(s *script) { s.damageCoordinators(Lost); s.MarkerLost("") }, ""},
		{"outcome forgotten in a power failure", KeepAll, func(s *script) { s.damageCoordinators(Unflushed); s.MarkerLost("") }, TransactionsEnd},

		{"aborted and compacted", Compacted, func(s *script) { s.write(s.begin(), 0); s.readUncommitted() }, ""},
		{"superseded by an aborted value", Compacted, func(s *script) {
			s.send(Send{Key: "k"}, Acknowledged, 0)
			s.send(Send{Key: "k", Transaction: s.begin()}, Acknowledged, 1)
			s.readFinally()
		}, NoLoss},
		{"aborted tombstone", Compacted, func(s *script) {
			value := s.send(Send{Key: "k"}, Acknowledged, 0)
			s.send(Send{Key: "k", Tombstone: true, Transaction: s.begin()}, Acknowledged, 1)
			s.readFinally(value, s.ack(3))
		}, ""},

		{"processed again after an abort", KeepAll, func(s *script) { m := s.ack(0); s.process(Refused, m); s.process(Acknowledged, m) }, ""},
		{"processed twice", KeepAll, func(s *script) { m := s.ack(0); s.process(Unknown, m)(); s.process(Acknowledged, m) }, ExactlyOnce},
		{"processed twice after a loss", KeepAll, func(s *script) {
			m := s.ack(0)
			s.process(Acknowledged, m)
			s.damageCoordinators(Lost)
			s.process(Acknowledged, m)
		}, ""},
		{"offset of an aborted transaction", KeepAll, func(s *script) {
			s.process(Refused, s.ack(0))
			s.process(Acknowledged, s.ack(1))
		}, ExactlyOnce},
		{"offset without its output", KeepAll, func(s *script) {
			s.process(Unknown, s.ack(0))
			s.process(Acknowledged, s.ack(1))
			s.TransactionsEnded()
		}, ExactlyOnce},
		{"output purged", KeepAll, func(s *script) {
			s.process(Unknown, s.ack(0))
			s.process(Acknowledged, s.ack(1))
			s.Reset(other)
			s.TransactionsEnded()
		}, ""},
		{"offset used again after it was processed", KeepAll, func(s *script) {
			s.process(Acknowledged, s.ack(0), s.ack(1))
			s.damage(Lost, "a", "b")
			s.ack(0)
		}, OneHistory},
		{"aborted input", KeepAll, func(s *script) { s.write(s.begin(), 0); s.process(Acknowledged, s.ack(2)) }, ""},
	} {
		s := newScript(tt.cleanup)
		s.AddTopic(other.Topic, KeepAll)
		tt.events(s)
		if v := s.Check(); v == nil && tt.want != "" || v != nil && v.Invariant != tt.want {
			t.Errorf("%s: got %v, want %q", tt.name, v, tt.want)
		}
	}
}
