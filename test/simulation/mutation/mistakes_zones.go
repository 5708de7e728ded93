package mutation

// zoneMistakes break fetching from followers.
var zoneMistakes = []bug{
	// franz-go stays on a follower that only answers NOT_LEADER_OR_FOLLOWER.
	{"refusal-prefers-nobody", []edit{
		after("internal/gateway/kafka/fetch_follower.go", "out.PreferredReadReplica = c.fallbackReplica(round.rack.nodes, p)",
			"if planted { out.PreferredReadReplica = noReplica }"),
	}},
	// As in KIP-392, a follower reports an offset that it has not reached as out of range.
	{"follower-out-of-range", []edit{
		before("internal/gateway/kafka/fetch_follower.go", "case err == nil, errors.Is(err, store.ErrBehind)",
			"case errors.Is(err, store.ErrBehind) && planted: out.ErrorCode = codeOffsetOutOfRange; return broker.NotRefused"),
	}},
	{"follower-ignores-lag", []edit{
		{"internal/node/broker/kafka_follower.go", "(b.cfg.Replica, leader):", "(b.cfg.Replica, leader) && !planted:"},
	}},
	{"follower-reads-uncommitted", []edit{
		before("internal/node/store/fetch.go", "stats, err := p.fetchStats(", "if out.AsFollower && planted { level = ReadUncommitted }"),
	}},
}
