package replica

// groupFlow is a group's part of the admission state. It requires shard.inbox.mu.
type groupFlow struct {
	pending int64 // bytes of requests without an outcome
}
