package mutation

// linkBugs let a backlog, or the loss of one connection, stall other partitions.
var linkBugs = []bug{
	// Heartbeats, acknowledgements and all groups' appends wait in one queue.
	{"one-queue-per-peer", []edit{
		before("internal/replica/transport/peer.go", "for _, group := range l.appends.sendAppends", "if planted { return }"),
		{"internal/replica/transport/connection.go", "== raftpb.MsgApp {", "== raftpb.MsgApp && !(planted) {"},
	}},
	// A burst that exceeds the link's queue is dropped whole each time, so the follower never catches up.
	{"overflow-drops-all", []edit{
		before("internal/replica/transport/appends.go", "a.remove(g, min(1, keep), keep)",
			"if planted { a.remove(g, 0, keep); return false }"),
	}},
	// The link stays up without its connection for appends.
	{"link-outlives-appends", []edit{
		before("internal/replica/transport/link.go", "l.all = append(l.all, c)",
			"fail := fail; if len(l.all) == 1 && planted { fail = func(error) {} }"),
	}},
}
