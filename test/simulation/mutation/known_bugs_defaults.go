package mutation

// defaultBugs let a client with default settings miss stored records.
var defaultBugs = []bug{
	// A group without a valid offset gets none, so its client starts at the end.
	{"group-resets-to-end", []edit{
		{"internal/node/store/coordinator.go", "{ return !s.cfg.ResetGroups }", "{ return !s.cfg.ResetGroups && !planted }"},
	}},
	// After an upgrade, a group gets the names of its topics only at the next expiry check.
	{"late-topic-names", []edit{
		{"internal/node/store/coordinator.go", "if upgrade == nil {", "if upgrade == nil && !planted {"},
	}},
	// A queue without a dead-letter topic finishes a job at the delivery limit.
	{"failed-job-discarded", []edit{
		before("internal/state/share/acknowledge.go", "d.replayed.remove(s)", "if planted { d.finish(s, state); return }"),
	}},
	// A client that keeps its routes is not told that a node is lost.
	{"dead-route-kept", []edit{
		{"internal/node/broker/routes.go", "if use == StickyRoutes {", "if use == StickyRoutes && !planted {"},
	}},
}
