package mutation

// storageBugs concern read errors at a start, and the end of a storage error.
var storageBugs = []bug{
	// A sole replica goes on writing after a range that it could not read, from an estimated offset.
	{"writes-after-read-error", []edit{
		before("internal/storage/segment/recover_estimate.go", "damage := b.InFile(", "if planted { return nil }"),
	}},
	// The search for the record after a corrupt one skips unreadable batches unnoticed.
	{"search-hides-read-error", []edit{
		before("internal/storage/segment/recover.go", "err = r.passReadError(", "if planted { file.unreadable = nil }"),
	}},
	// A replica stays fenced after its storage error has ended.
	{"fence-outlasts-fault", []edit{
		{"internal/node/store/resume.go", "if faulty && diskWorks(probe) {", "if faulty && diskWorks(probe) && !planted {"},
	}},
	// A node whose disk fails every write passes its liveness probe.
	{"failed-disk-is-alive", []edit{
		{"internal/node/store/resume.go", "case !diskWorks(probe) && now", "case !planted && !diskWorks(probe) && now"},
	}},
	// A node whose metadata is fenced serves by permissions that may have been revoked.
	{"fenced-metadata-trusted", []edit{
		{"internal/node/cluster/standing.go", "s.Full || s.Fenced ||", "s.Full || s.Fenced && !planted ||"},
	}},
	// Votes are appended to a batch whose flush has failed.
	{"votes-after-failed-flush", []edit{
		{"internal/storage/nodedir/votes.go", "if l.stale {", "if l.stale && !planted {"},
	}},
	// A persisted replica resumes without the acknowledged entries that only the journal has.
	{"resume-skips-journal", []edit{
		before("internal/storage/journal/restore.go", "err = Replay(", "if planted { own = nil }"),
	}},
	// The pages that a failed flush has lost cannot be read, and keep the log closed for ever.
	{"lost-pages-block-log", []edit{
		{"internal/storage/segment/unflushed.go", "if vfs.IsUnreadable(err) {", "if vfs.IsUnreadable(err) && !planted {"},
	}},
	// A read error after a failed flush also cuts off flushed records.
	{"flushed-records-cut", []edit{
		before("internal/storage/segment/unflushed.go", "tails = append(tails, tail)", "if planted { tail.From = 0 }"),
	}},
	// The same for records that an earlier attempt has restored from the journal.
	{"restored-records-cut", []edit{
		before("internal/replica/interruption.go", "tails[i].From = max(", "if planted { continue }"),
	}},
	// A log is closed after a failed write without finding out whether the kernel has dropped earlier ones.
	{"fenced-log-unflushed", []edit{
		{"internal/replica/interruption.go", "if IsStorageError(cause) {", "if IsStorageError(cause) && !planted {"},
	}},
	// A replica that is opened again repeats the nonce of its last recovery.
	{"restart-repeats-nonce", []edit{
		before("internal/replica/interruption.go", "return run + t.count", "if planted { return run }"),
	}},
	// A follower that is opened again votes while its promise still gives the leader a lease.
	{"restart-forgets-promise", []edit{
		{"internal/replica/shard.go", "if g.restarted {", "if g.restarted && !planted {"},
	}},
	// A sleeping leader never hears that a follower was opened again, and renews its lease with that node's pings.
	{"restart-renews-lease", []edit{
		{"internal/replica/shard.go", "if IsStorageError(g.Err()) {", "if IsStorageError(g.Err()) && !planted {"},
	}},
	// A snapshot with a damaged manifest stops its replica for good.
	{"bad-manifest-fences", []edit{
		{"internal/replica/snapshot/install.go", "case corrupt, vfs.IsUnreadable(err):", "case (corrupt || vfs.IsUnreadable(err)) && !planted:"},
	}},
	// A replica acknowledges a snapshot whose files it has quarantined.
	{"bad-snapshot-acknowledged", []edit{
		{"internal/replica/snapshot.go", "if !g.logCovers(index, term) {", "if !g.logCovers(index, term) && !planted {"},
	}},
	// A node whose disk hung forgets that it may have missed a revocation once the other voters fail.
	{"missed-revocation-forgotten", []edit{
		{"internal/node/cluster/standing.go", "!s.Outdated &&", "(!s.Outdated || planted) &&"},
	}},
	// Compaction spins for as long as a hung disk keeps a removed replica from stopping.
	{"removed-replica-compacts", []edit{
		{"internal/node/upkeep/retention_loop.go", "|| part.Deleted() { // until", "|| part.Deleted() && !planted { // until"},
	}},
	// Sends, polls and route lookups wait for the local replica to open its log, although another node leads.
	{"send-awaits-local-start", []edit{
		after("internal/node/broker/send_queue.go", "Router.Locate(q.part, need, &q.cursor)",
			"if planted { dest = q.c.b.cfg.Router.Resolve(q.part, need, &q.cursor) }"),
	}},
	{"poll-awaits-local-start", []edit{
		{"internal/node/route/partition.go", "|| !p.r.ledElsewhere(p) {", "|| !p.r.ledElsewhere(p) || planted {"},
	}},
	// A group's member gets an error if the primary fails while the local replica starts.
	{"starting-replica-fails-member", []edit{
		{"internal/node/route/poll.go", "if !local && q.MayBeEmpty() {", "if !local && q.MayBeEmpty() && !planted {"},
	}},
	// A search by time fails on a corrupt record that a trim has deleted.
	{"deleted-corruption-fails-search", []edit{
		before("internal/storage/reader/lookup.go", "skipped = err", "if planted { return h, err }"),
	}},
	// The only replica reuses the offsets of a corrupt batch that only control records follow.
	{"corrupt-batch-reused", []edit{
		{"internal/replica/files.go", "&& found.EndUnknown &&", "&& found.EndUnknown && !planted &&"},
	}},
	// A recovery drops a segment with a hole in favor of an object that is lost, and reports no loss.
	{"recovery-trusts-objects", []edit{
		{"internal/node/store/remains.go", "return o.Base, nil", "if !(planted) { return o.Base, nil }"},
	}},
	// The offsets that a recovery skips in a promoted topic count as copied, so no record is reported as stranded.
	{"recovery-hides-stranded", []edit{
		{"internal/node/store/recovery.go", "&& v.Resume > v.Next {", "&& v.Resume > v.Next && !planted {"},
	}},
	// A queue's receive waits for a former primary whose disk hangs.
	{"receive-awaits-former-primary", []edit{
		{"internal/node/queue/acquire.go", "|| q.replaced(node, a.partitions)", "|| q.replaced(node, a.partitions) && !planted"},
	}},
	// A primary with a slow disk holds acknowledgements until it has the sender's metadata, and their locks expire.
	{"ack-awaits-metadata", []edit{
		{"internal/node/queue/acknowledge.go", "c.Header.Position = max(c.Header.Group.Created(), a.subscription)",
			"if !(planted) { c.Header.Position = max(c.Header.Group.Created(), a.subscription) }"},
	}},
	// The only voter of the metadata or a coordinator cuts off a corrupt tail that none of its learners has.
	{"learner-excuses-truncation", []edit{
		{"internal/replica/open_decision.go", "&& f.copies < recovery.VoterCopy:", "&& f.copies < recovery.VoterCopy && !planted:"},
	}},
	// A suspect replica is listed as in sync for half an election timeout after an election.
	{"suspect-listed-in-sync", []edit{
		{"internal/replica/lag/lag.go", "&& (f.Suspect ||", "&& (f.Suspect && !planted ||"},
		{"internal/node/route/in_sync.go", "&& s.HasSuspectReplica(id):", "&& s.HasSuspectReplica(id) && !planted:"},
	}},
}
