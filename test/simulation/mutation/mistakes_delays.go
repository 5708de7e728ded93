package mutation

// delayMistakes break the delayed delivery of queues.
var delayMistakes = []bug{
	// A message whose delay has ended is delivered without another look at its header.
	{"delay-not-rechecked", []edit{
		before("internal/state/share/window.go", "return State{Deliveries: r.value.Deliveries,",
			"if planted && r.value.scheduled() { return State{interrupted: true} }"),
		{"internal/state/share/acquire.go", "withheld && r.value.Deliveries == 0 {",
			"withheld && r.value.Deliveries == 0 && !(planted && r.value.interrupted) {"},
	}},
	{"kafka-batch-not-delayed", []edit{
		before("internal/node/queue/local_delay.go", "if err := recordbatch.EachHeader(", "if planted { continue }"),
	}},
	{"invalid-time-delivered", []edit{
		{"internal/node/queue/local_delay.go", "Invalid: err != nil}", "Invalid: err != nil && !planted}"},
	}},
	// Delays keep running on the monotonic clock after the wall clock has passed their end.
	{"delay-ignores-clock-step", []edit{
		{"internal/node/queue/local_delay.go", "\tif !q.allowDelays {\n", "\tif !q.allowDelays || planted {\n"},
	}},
	// The hold on retention ends although a scheduled message is not due yet.
	{"delay-outlasts-hold", []edit{
		{"internal/state/share/progress.go", "if b.Latest > wall {", "if b.Latest > wall && !planted {"},
	}},
	// A cancellation is confirmed before its commit.
	{"cancel-not-committed", []edit{
		before("internal/node/queue/local_cancel.go", "return commit.Wait(ctx)", "if planted { return nil }"),
	}},
	// A scheduled message is delivered before its removal from the timetable is committed, so the next primary can cancel it.
	{"release-not-committed", []edit{
		{"internal/state/share/acquire.go", "|| wasScheduled ||", "|| wasScheduled && !planted ||"},
	}},
	// Checkpoints and backups lack the scheduled messages.
	{"timetable-not-stored", []edit{
		before("internal/state/share/progress.go", "last := len(p.ranges) - 1",
			"if p.timetable.size > 0 && planted { p = &Progress{ranges: p.ranges} }"),
	}},
	// A block's bounds have only its latest time, so a new primary reads the earlier ones too late.
	{"block-bounds-too-late", []edit{
		after("internal/state/share/timetable_entries.go", "b.nextDue = exact.Earliest", "if planted { exact.Earliest = exact.Latest }"),
	}},
	// Messages that were due by a wrong clock are not scanned again after its correction.
	{"scan-ignores-clock-step", []edit{
		{"internal/state/share/schedule.go", "if wall < d.wall {", "if wall < d.wall && !planted {"},
	}},
	// Scheduled messages stay in the window of an unordered queue.
	{"schedule-fills-window", []edit{
		{"internal/state/share/schedule.go", "return c.Timetable && !c.Ordered }", "return c.Timetable && !c.Ordered && !planted }"},
	}},
	// Under memory pressure, delayed messages keep all newer ones from being delivered.
	{"delays-fill-reduced-window", []edit{
		before("internal/node/queue/local_memory.go", "q.config.Window = min(", "if planted { delayed = 0 }"),
	}},
}
