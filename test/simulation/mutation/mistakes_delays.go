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
	// Under memory pressure, delayed messages keep all newer ones from being delivered.
	{"delays-fill-reduced-window", []edit{
		before("internal/node/queue/local_memory.go", "q.config.Window = min(", "if planted { delayed = 0 }"),
	}},
}
