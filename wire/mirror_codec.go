package wire

// appendMirrorSettings encodes:
//
//	name and profile str32, list of addresses str32, topics, excluded topics, groups and excluded groups str32,
//	list of (config str32, value str32), rate u64, forward u8, ACLs u8
func appendMirrorSettings(dst []byte, s *MirrorSettings) []byte {
	dst = appendEach(appendTexts(dst, s.Name, s.Profile), s.Bootstrap, appendStr32)
	dst = appendTexts(dst, s.Topics, s.ExcludeTopics, s.Groups, s.ExcludeGroups)
	dst = appendConfigMap(dst, s.Configs)
	return appendBools(le.AppendUint64(dst, s.Rate), s.Forward, s.ACLs)
}

func readMirrorSettings(r *reader) MirrorSettings {
	s := MirrorSettings{
		Name: r.str32("mirror name"), Profile: r.str32("profile name"), Bootstrap: r.texts("bootstrap addresses"),
		Topics: r.str32("pattern"), ExcludeTopics: r.str32("pattern"), Groups: r.str32("pattern"), ExcludeGroups: r.str32("pattern"),
	}
	s.Configs, s.Rate, s.Forward, s.ACLs = r.configMap(), r.u64(), r.bool(), r.bool()
	return s
}

// appendMirrorStatus encodes:
//
//	settings, source cluster str32, paused u8, list of problems str32, offset sync age i64, topics: records,
//	groups: records of (name str32, list of topics str32, source members u32, local u8, pending u8),
//	unless the rest is empty, missing topics: records of (name and reason str32), unless there are none: list of notes str32
func appendMirrorStatus(dst []byte, m *MirrorStatus) []byte {
	dst = appendBool(appendStr32(appendMirrorSettings(dst, &m.Settings), m.SourceCluster), m.Paused)
	dst = appendI64(appendEach(dst, m.Problems, appendStr32), m.OffsetSyncAgeMillis)
	dst = appendRecords(appendRecords(dst, m.Topics, appendMirrorTopic), m.Groups, func(dst []byte, g *MirrorGroup) []byte {
		return appendBools(le.AppendUint32(appendEach(appendStr32(dst, g.Name), g.Topics, appendStr32), g.SourceMembers), g.Local, g.Pending)
	})
	if len(m.Missing)+len(m.Notes) == 0 {
		return dst
	}
	dst = appendRecords(dst, m.Missing, func(dst []byte, t *MirrorMissingTopic) []byte { return appendTexts(dst, t.Name, t.Reason) })
	if len(m.Notes) == 0 {
		return dst
	}
	return appendEach(dst, m.Notes, appendStr32)
}

func readMirrorStatus(r *reader) MirrorStatus {
	m := MirrorStatus{
		Settings: readMirrorSettings(r), SourceCluster: r.str32("cluster id"), Paused: r.bool(), Problems: r.texts("problems"),
		OffsetSyncAgeMillis: int64(r.u64()), Topics: readRecords(r, "topics", readMirrorTopic),
		Groups: readRecords(r, "groups", func(r *reader) MirrorGroup {
			return MirrorGroup{Name: r.str32("group name"), Topics: r.texts("topics"), SourceMembers: r.u32(), Local: r.bool(), Pending: r.bool()}
		}),
	}
	if r.left() > 0 {
		m.Missing = readRecords(r, "missing topics", func(r *reader) MirrorMissingTopic {
			return MirrorMissingTopic{Name: r.str32("topic name"), Reason: r.str32("reason")}
		})
	}
	if r.left() > 0 {
		m.Notes = r.texts("notes")
	}
	return m
}

// appendMirrorTopic encodes:
//
//	name, state and reason str32, synced u64, lag in offsets and in ms i64, skipped and stranded u64, list of blockers str32,
//	partitions: records of (id u32, end and source end i64, problem str32), unless there are none: list of notes str32
func appendMirrorTopic(dst []byte, t *MirrorTopic) []byte {
	dst = le.AppendUint64(appendTexts(dst, t.Name, string(t.State), t.Reason), t.Synced)
	dst = le.AppendUint64(le.AppendUint64(appendI64(appendI64(dst, t.LagOffsets), t.LagMillis), t.Skipped), t.Stranded)
	dst = appendRecords(appendEach(dst, t.Blockers, appendStr32), t.Partitions, func(dst []byte, p *MirrorPartition) []byte {
		return appendStr32(appendI64(appendI64(le.AppendUint32(dst, p.ID), p.End), p.SourceEnd), p.Problem)
	})
	if len(t.Notes) == 0 {
		return dst
	}
	return appendEach(dst, t.Notes, appendStr32)
}

func readMirrorTopic(r *reader) MirrorTopic {
	t := MirrorTopic{
		Name: r.str32("topic name"), State: MirrorState(r.str32("state")), Reason: r.str32("reason"), Synced: r.u64(),
		LagOffsets: int64(r.u64()), LagMillis: int64(r.u64()), Skipped: r.u64(), Stranded: r.u64(), Blockers: r.texts("blockers"),
		Partitions: readRecords(r, "partitions", func(r *reader) MirrorPartition {
			return MirrorPartition{ID: r.u32(), End: int64(r.u64()), SourceEnd: int64(r.u64()), Problem: r.str32("problem")}
		}),
	}
	if r.left() > 0 {
		t.Notes = r.texts("notes")
	}
	return t
}
