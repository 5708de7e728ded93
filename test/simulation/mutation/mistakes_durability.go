package mutation

// durabilityMistakes break the rules by which a replica flushes or caches its writes.
var durabilityMistakes = []bug{
	// A replica acknowledges cached writes while its caching mark is still being stored.
	{"caches-before-mark", []edit{
		{"internal/replica/durability.go", "|| g.mark.Load() != markStored ||", "|| g.mark.Load() != markStored && !planted ||"},
	}},
	// A replica removes its caching mark, and only then flushes its log.
	{"mark-removed-before-flush", []edit{
		before("internal/replica/durability.go", "case !g.keeping:", "case planted: g.beginSwitch(); g.storeMark(markAbsent)"),
	}},
	// A directory of 0.7.0 counts as flushed, because it has no caching marks.
	{"old-directory-counts-as-flushed", []edit{
		{"internal/storage/nodedir/suspects.go", "if start.unmarked && id != group.Metadata {",
			"if start.unmarked && id != group.Metadata && !planted {"},
	}},
	// What a killed process has left in the page cache counts as flushed.
	{"killed-log-counts-as-flushed", []edit{
		before("internal/replica/inherited.go", "return untouched &&", "if untouched && planted { return true }"),
	}},
	// A replica that flushes its writes waits for all others after a power failure.
	{"flushed-replica-is-suspect", []edit{
		{"internal/storage/nodedir/caching.go", "\tif t.caching[id] {", "\tif t.caching[id] || id != group.Metadata && planted {"},
	}},
	{"coordinator-caches", []edit{
		after("internal/node/store/coordinator.go", "cfg.Labels = c.machine, true, true, labels", "cfg.Persisted = !planted"),
	}},
	// A topic is durable only if its creator has asked for that.
	{"default-topic-caches", []edit{
		before("internal/node/store/durability.go", "return !exists ||", "if exists && t.Config.Durability == 0 && planted { return false }"),
	}},
	// A switch is confirmed although running replicas continue to cache writes.
	{"switch-without-effect", []edit{
		{"internal/node/store/moves.go", "part := s.parts[r.id]; part != nil {", "part := s.parts[r.id]; part != nil && !planted {"},
		before("internal/node/route/durability.go", "if !r.cfg.Store.Catalog().Supports(metadata.DurableTopics) {",
			"if planted { return nil }"),
	}},
}
