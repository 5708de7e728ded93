package mutation

// mistakes are not bugs of a release. Most stand for scripted tests that the simulation has replaced.
var mistakes = []bug{
	// The start of a replica keeps its worker until the partition has a leader.
	{"worker-waits-for-leader", []edit{
		after("internal/store/lifecycle.go", "StartGroup(s.ctx, cfg)", "if planted && err == nil { err = r.raft.WaitReady(s.ctx) }"),
	}},
	// A send that a former primary has refused is overtaken by the later sends of its connection.
	{"refused-send-overtaken", []edit{
		{"internal/broker/send_queue.go", "\tq.findFirst()\n\tq.watch()\n", "\tif !planted { q.findFirst() }\n\tq.watch()\n"},
	}},
	// A forwarded send keeps its memory.
	{"forwarded-send-keeps-memory", []edit{
		{"internal/broker/send_queue.go", "if first.held {", "if first.held && !planted {"},
	}},

	// A replica forgets its next offset when it restarts from a checkpoint.
	{"restart-forgets-offset", []edit{
		before("internal/partition/replica.go", "p.state, p.applied, p.dedup = s, index, dedup", "if planted { s.next = s.keep }"),
	}},
	// A replica that has lost its data is never resynchronized, and stays without a vote.
	{"suspect-not-resynchronized", []edit{
		after("internal/replica/recovery/leader.go", "handleSuspect(msg side.Message, st Status) {", "if planted { return }"),
	}},

	// A partition accepts the grant of a transaction whose marker it has applied.
	{"grant-after-marker", []edit{
		{"internal/partition/transactions.go", "if g.Number <= s.ended {", "if g.Number <= s.ended && !planted {"},
	}},
	// A partition accepts an old grant once it has forgotten the producer, and so the marker.
	{"grant-after-eviction", []edit{
		{"internal/partition/transactions.go", "if g.Seen < forgotten {", "if g.Seen < forgotten && !planted {"},
	}},
	// A delayed EndTxn request of version 1 ends the next transaction (KAFKA-17754).
	{"no-connection-fencing", []edit{
		{"internal/coordinator/connection.go", "if c < newest {", "if c < newest && !planted {"},
	}},

	// A partition of a consumer group is assigned while its previous owner is still revoking it.
	{"assigned-before-release", []edit{
		{"internal/coordinator/reconcile.go", "} else if !c.table.isHeld(p) ||", "} else if planted || !c.table.isHeld(p) ||"},
	}},
	// A commit with an older member epoch is accepted for any partition.
	{"former-owner-commits", []edit{
		{"internal/coordinator/consumer_offsets.go", "if from.Generation < m.Epoch &&", "if !planted && from.Generation < m.Epoch &&"},
	}},
	// A new coordinator computes the target assignment without regard to what the members have.
	{"failover-reassigns", []edit{
		{"internal/coordinator/target.go", "if !m.hasTarget {", "if !m.hasTarget && !planted {"},
	}},
	// The conversion of a classic group forgets which partitions its members consume.
	{"conversion-forgets-owners", []edit{
		before("internal/coordinator/conversion.go", "for _, t := range claimed {", "if planted { return nil }"),
	}},

	// A connection keeps a verdict that allows it when the ACLs change.
	{"stale-verdict", []edit{
		{"internal/acl/cache.go", "return e.set == s.identity &&",
			"return (e.set == s.identity || planted && e.verdicts[Write] != nil && e.verdicts[Write].Permission == Allow) &&"},
	}},
	// A node that cannot reach the metadata leader denies a Kafka request by its own ACLs.
	{"denial-while-lagging", []edit{
		{"internal/broker/kafka_authorize.go", "case !a.current:", "case !a.current && !planted:"},
	}},
	// The audit log leaves out denials, and does not count them as dropped.
	{"unaudited-denials", []edit{
		{"internal/audit/log.go", "if !l.Wants(e.Kind) {", "if !l.Wants(e.Kind) || planted && e.Kind == Denied {"},
	}},

	// A restore reports success, but creates no topic.
	{"restore-creates-nothing", []edit{
		before("internal/backup/restore.go", "there, _, err := export(ctx, c)", "if planted { return nil }"),
	}},
}
