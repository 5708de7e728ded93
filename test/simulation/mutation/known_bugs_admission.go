package mutation

// admissionBugs let producers collapse a slow link, or reorder what a refusal has interrupted.
var admissionBugs = []bug{
	// A log takes more than it can commit before its producers time out.
	{"no-admission", []edit{
		{"internal/replica/admission.go", "case !paced || !g.ready.Load():", "case !paced || !g.ready.Load() || planted:"},
	}},
	// Each partition has its window, but many of them together overload the node's links.
	{"no-node-window", []edit{
		{"internal/replica/admission/scheduler.go", "nodeOpen() bool { return ", "nodeOpen() bool { return planted || "},
	}},
	// A request that has timed out in the socket is stored, and so is its retry.
	{"age-ignored", []edit{
		{"internal/gateway/backlog.go", "if len(b.marks) == 0 {", "if len(b.marks) == 0 || planted {"},
	}},
	// The Go client writes a send just before its deadline, and must then report it as unknown.
	{"late-send-written", []edit{
		{"client/link_latency.go", "if c.maxMargin == 0 {", "if c.maxMargin == 0 || planted {"},
	}},
	// A send that has waited for its quota is refused whenever others wait for its partition.
	{"throttled-send-starves", []edit{
		{"internal/node/broker/send_queue.go", "op.code == 0 && by == byCallback", "op.code == 0 && !planted && by == byCallback"},
	}},
	// After a compaction hold, retries are stored in the order in which they return.
	{"retries-in-any-order", []edit{
		{"internal/gateway/kafka/produce_order.go", "(len(held.refused) == 0 ||", "(planted || len(held.refused) == 0 ||"},
	}},
}
