package http

import "github.com/whippetmq/whippet/internal/node/admin"

// mirrors adds the metrics of the mirror partitions that this node leads.
func (s series) mirrors(from *admin.Service) {
	m := from.MirrorMetrics()
	for _, t := range m.Topics {
		of := []string{"mirror", t.Mirror, "topic", t.Topic}
		s.gauge("whippet_mirror_lag_offsets", "Offsets that the source is known to have and that are not copied.", float64(t.LagOffsets), of...)
		s.gauge("whippet_mirror_lag_seconds", "Time since the mirror topic last had all records of its source.", t.LagSeconds, of...)
		s.count("whippet_mirror_bytes_total", "Bytes copied from the source.", t.Bytes, of...)
		s.count("whippet_mirror_forwarded_bytes_total", "Bytes of writes forwarded to the source.", t.ForwardedBytes, of...)
		s.count("whippet_mirror_skipped_offsets_total", "Offsets that the source deleted before they were copied.", t.SkippedOffsets, of...)
		s.gauge("whippet_mirror_stranded_offsets", "Offsets of a promoted topic that only the source has.", float64(t.StrandedOffsets), of...)
		s.gauge("whippet_mirror_stopped", "1 if the mirror topic cannot follow its source.", number(t.Stopped), of...)
	}
	for name, age := range m.OffsetSyncAge {
		s.gauge("whippet_mirror_offset_sync_age_seconds", "Age of the group offsets that were copied last.", age, "mirror", name)
	}
}
