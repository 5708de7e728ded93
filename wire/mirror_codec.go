package wire

// mirrorSettings is:
//
//	name and profile str32, list of addresses str32, topics, excluded topics, groups and excluded groups str32,
//	list of (config str32, value str32), rate u64, forward u8, ACLs u8
func (c *coder) mirrorSettings(s *MirrorSettings) *coder {
	c.str32(&s.Name, "mirror name").str32(&s.Profile, "profile name").texts(&s.Bootstrap, "bootstrap addresses")
	c.str32(&s.Topics, "pattern").str32(&s.ExcludeTopics, "pattern").str32(&s.Groups, "pattern").str32(&s.ExcludeGroups, "pattern")
	return c.configMap(&s.Configs).u64(&s.Rate).bool(&s.Forward, &s.ACLs)
}

// mirrorStatus is:
//
//	settings, source cluster str32, paused u8, list of problems str32, offset sync age i64, topics: records,
//	groups: records of (name str32, list of topics str32, source members u32, local u8, pending u8),
//	unless the rest is empty, missing topics: records of (name and reason str32), unless there are none: list of notes str32
func (c *coder) mirrorStatus(m *MirrorStatus) {
	c.mirrorSettings(&m.Settings).str32(&m.SourceCluster, "cluster id").bool(&m.Paused).texts(&m.Problems, "problems")
	c.u64(&m.OffsetSyncAgeMillis).records(&m.Topics, "topics", c.mirrorTopic).records(&m.Groups, "groups", func(g *MirrorGroup) {
		c.str32(&g.Name, "group name").texts(&g.Topics, "topics").u32(&g.SourceMembers).bool(&g.Local, &g.Pending)
	})
	if c.optional(len(m.Missing)+len(m.Notes) > 0) {
		c.records(&m.Missing, "missing topics", func(t *MirrorMissingTopic) { c.str32(&t.Name, "topic name").str32(&t.Reason, "reason") })
	}
	if c.optional(len(m.Notes) > 0) {
		c.texts(&m.Notes, "notes")
	}
}

// mirrorTopic is:
//
//	name, state and reason str32, synced u64, lag in offsets and in ms i64, skipped and stranded u64, list of blockers str32,
//	partitions: records of (id u32, end and source end i64, problem str32), unless there are none: list of notes str32
func (c *coder) mirrorTopic(t *MirrorTopic) {
	c.str32(&t.Name, "topic name").str32(&t.State, "state").str32(&t.Reason, "reason").u64(&t.Synced)
	c.u64(&t.LagOffsets, &t.LagMillis).u64(&t.Skipped, &t.Stranded).texts(&t.Blockers, "blockers")
	c.records(&t.Partitions, "partitions", func(p *MirrorPartition) { c.u32(&p.ID).u64(&p.End, &p.SourceEnd).str32(&p.Problem, "problem") })
	if c.optional(len(t.Notes) > 0) {
		c.texts(&t.Notes, "notes")
	}
}
