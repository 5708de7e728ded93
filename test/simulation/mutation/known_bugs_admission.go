package mutation

// admissionBugs let producers collapse a slow link, or reorder what a refusal has interrupted.
var admissionBugs = []bug{
	// A log takes more than it can commit before its producers time out.
	{"no-admission", []edit{
		{"internal/replica/admission.go", "case !paced || !g.mayPropose():", "case !paced || !g.mayPropose() || planted:"},
	}},
	// Writes that reach a new leader before it is ready all enter its log.
	{"new-leader-admits-all", []edit{
		{"internal/replica/admission.go", "Role(g.role.Load()) == Leader", "(!planted || g.ready.Load()) && Role(g.role.Load()) == Leader"},
	}},
	// Writes that wait for an election all enter the winner's log.
	{"election-admits-all", []edit{
		{"internal/replica/admission.go", "return g.awaitsElection()", "return !planted && g.awaitsElection()"},
	}},
	// Each partition has its window, but many of them together overload the node's links.
	{"no-node-window", []edit{
		{"internal/replica/admission/scheduler.go", "nodeOpen() bool { return ", "nodeOpen() bool { return planted || "},
	}},
	// Forwarded sends queue on the link until their clients have given up, and are then stored.
	{"no-forward-window", []edit{
		{"internal/node/route/send_window.go", "\tif w.byNode[node] == nil {\n",
			"\tif w.byNode[node] == nil && planted {\n" +
				"w.byNode[node] = admission.NewGate(admission.Limits{Window: 1 << 40, MaxPending: math.MaxInt64}, mono)\n" +
				"} else if w.byNode[node] == nil {\n"},
	}},
	// A forwarded send counts as unknown just after the primary has admitted it.
	{"forward-abandoned-early", []edit{
		{"internal/node/broker/send_forward.go", ".Responds() {", ".Responds() && !planted {"},
	}},
	// Partitions that wait for one slow follower hold up those that do not need it.
	{"slow-follower-delays-all", []edit{
		{"internal/replica/admission/scheduler.go", "return f.prompt && ", "return f.prompt && !planted && "},
	}},
	// A handshake that finds no worker ends with an alert, at which Java's clients give up.
	{"busy-handshake-alerts", []edit{
		{"internal/auth/loginqueue/tls.go", "\tif err != nil {\n\t\t_ = hello", "\tif err != nil && !planted {\n\t\t_ = hello"},
	}},
	// A request that has timed out in the socket is stored, and so is its retry.
	{"age-ignored", []edit{
		{"internal/gateway/backlog.go", "if len(b.marks) == 0 {", "if len(b.marks) == 0 || planted {"},
	}},
	// The Go client writes a send just before its deadline, and must then report it as unknown.
	{"late-send-written", []edit{
		{"client/link_latency.go", "if c.maxMargin == 0 {", "if c.maxMargin == 0 || planted {"},
	}},
	// The Go client writes a whole pipeline with time for only one wait.
	{"pipeline-ignores-waits", []edit{
		{"client/link_latency.go", "if !k.sends || k.inFlight == 0", "if planted || !k.sends || k.inFlight == 0"},
	}},
	// Each attempt restarts a send's wait for its turn, so the reply can come after the Go client's deadline.
	{"hold-time-exceeded", []edit{
		{"internal/node/broker/deadline.go", "if until == 0 {", "if until == 0 || planted {"},
	}},
	// A send that has waited for its quota is refused whenever others wait for its partition.
	{"throttled-send-starves", []edit{
		{"internal/node/broker/send_queue.go", "op.code == 0 && by == byCallback", "op.code == 0 && !planted && by == byCallback"},
	}},
	// The batch of a producer that the partition has forgotten overtakes its refused predecessor.
	{"forgotten-producer-overtakes", []edit{
		{"internal/gateway/kafka/produce_batch.go", "how.Follows = b.follows", "how.Follows = b.follows && !planted"},
	}},
	// After a compaction hold, retries are stored in the order in which they return.
	{"retries-in-any-order", []edit{
		{"internal/gateway/kafka/produce_order.go", "(len(held.refused) == 0 ||", "(planted || len(held.refused) == 0 ||"},
	}},
}
