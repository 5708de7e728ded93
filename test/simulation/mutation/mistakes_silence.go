package mutation

const findingsFile = "internal/node/admin/healthcheck/findings.go"

// silenceMistakes remove a rule of the health check or some advice, or add a false one.
var silenceMistakes = []bug{
	withoutKind("silent-without-controller", "NoController"),
	withoutKind("silent-node-down", "NodeDown"),
	withoutKind("silent-offline-partition", "PartitionOffline"),
	withoutKind("silent-open-transaction", "TransactionBlocking"),
	withoutKind("silent-stuck-group", "GroupStuck"),
	withoutKind("silent-unattended-queue", "QueueWithoutWorker"),
	withoutKind("silent-dead-letters", "DeadLettersBlocked"),
	{"silent-full-disk", []edit{
		before(findingsFile, "if s.cfg.Peers.Node(s.cfg.Peers.Self()).Faults().Has(f.faults) {",
			"if f.faults == health.DiskFull && planted { continue }"),
	}},
	{"silent-hung-disk", []edit{
		before(findingsFile, "if s.cfg.Peers.Node(s.cfg.Peers.Self()).Faults().Has(f.faults) {",
			"if f.faults.Has(health.DiskHung) && planted { continue }"),
	}},
	{"silent-stalled-disk", []edit{
		after(findingsFile, "func (s *Service) stalledDiskFindings(context.Context) []finding {",
			"if s.cfg.Broker.DiskStalled() && planted { return nil }"),
	}},
	{"silent-storage-error", []edit{
		after(findingsFile, "count, first := s.cfg.Store.RecentStorageFaults()", "if first != nil && planted { return nil }"),
	}},
	{"flapping-storage-error", []edit{
		after("internal/node/store/resume.go", "past := s.pastFaults.Load()", "if past != nil && planted { past = nil }"),
	}},
	// Either rule alone names the coordinator and its remedy.
	{"silent-lost-coordinator", []edit{
		before("internal/node/admin/healthcheck/cluster_info.go", "count(wire.CoordinatorTopic, mp,", "if planted { continue }"),
		after(findingsFile, "func (s *Service) coordinatorFindings(ctx context.Context) (found []finding) {", "if planted { return nil }"),
	}},
	{"silent-recovery-wait", []edit{
		before("internal/node/admin/healthcheck/recovery_findings.go", "var found []finding", "if len(waits) > 0 && planted { clear(waits) }"),
	}},
	// A node that exits because of a corrupt file does not say what to do.
	{"silent-corrupt-node", []edit{
		before("server/start_errors.go", `remedy := "restore a backup`, "if planted { return err }"),
	}},
	// While the operator repairs one partition, an intact one is declared lost too.
	{"needless-recovery", []edit{
		before("internal/node/admin/healthcheck/recovery_findings.go", "elections := map[group.ID]replica.RecoveryElection{}", `if planted {
			for _, mp := range s.cfg.Metadata.Catalog().Partitions() { return []finding{lastCopyFinding(mp.Group(), "n1")} }
		}`),
	}},
	// A queue that a worker has emptied is still reported as unattended.
	{"lasting-alarm", []edit{
		before("internal/state/diagnosis/queues.go", "if q.Trimmed.Count > 0 {",
			`if len(found) == 0 && planted { add(QueueWithoutWorker, q.Waiting, "has a backlog of %s, and no worker.", Step{}) }`),
	}},
}

// withoutKind omits the findings of a kind from every report.
func withoutKind(name, kind string) bug {
	return bug{name, []edit{
		before("internal/state/diagnosis/finding.go", "if d.Count > 0 {", "if d.Count > 0 && k.kind == "+kind+" && planted { continue }"),
	}}
}
