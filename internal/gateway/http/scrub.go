package http

import (
	"github.com/whippetmq/whippet/internal/node/admin/scrubadmin"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

func getScrub(c *call) error {
	c.refuseUnknown("node")
	return answerAccess(c, &wire.GetScrub{Node: c.values.Get("node")}, viewScrub)
}

func startScrub(c *call) error {
	var b apijson.ScrubOptions
	if c.refuseUnknown(); c.r.ContentLength != 0 {
		c.body(&b)
	}
	return answerAccess(c, (*wire.StartScrub)(&b), viewScrub)
}

func viewScrub(r *wire.ScrubStatus) (any, wire.Refusal) {
	return apijson.ScrubStatusOf(r.Nodes), r.Refusal
}

// scrub adds the metrics of the scrub and of repairs.
func (s series) scrub(from *scrubadmin.Service) {
	m := from.ScrubStatus()
	s.gauge("whippet_segments_damaged", "Corrupt or unreadable segments that this node could not repair.", float64(len(m.Damage)))
	s.count("whippet_segment_repairs_total", "Corrupt ranges and index files that this node has repaired.", m.Repaired)
	s.count("whippet_scrub_read_bytes_total", "Bytes that the scrub has read.", m.Read)
	s.gauge("whippet_scrub_remaining_bytes", "Bytes that the running pass of the scrub has yet to verify.", float64(m.Total-m.Verified))
	s.gauge("whippet_scrub_last_completed_timestamp_seconds", "End of the last pass of the scrub; 0 = never.", float64(m.Completed)/1e6)
}
