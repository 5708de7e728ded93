package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/node/admin/mirroradmin"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

func listMirrors(c *call) error {
	c.refuseUnknown()
	return answerAccess(c, &wire.GetMirrors{}, func(r *wire.Mirrors) (any, wire.Refusal) { return apijson.MirrorsOf(r.Mirrors), r.Refusal })
}

func getMirror(c *call) error {
	c.refuseUnknown()
	return answerMirror(c, &wire.GetMirrors{Name: c.r.PathValue("name")})
}

// putMirror replaces the settings of the mirror that the path names, or creates a mirror if it names none.
func putMirror(c *call) error {
	name := c.r.PathValue("name")
	b := apijson.MirrorSettings{Name: name, Groups: apijson.AllGroups}
	c.refuseUnknown()
	c.body(&b, "profile", "bootstrap", "topics")
	if name != "" && b.Name != name {
		c.unprocessable("name", "must equal the name in the path: a mirror cannot be renamed")
	}
	for key, value := range b.Configs {
		b.Configs[key] = units.KafkaConfigValue(key, value)
	}
	return answerMirror(c, &wire.PutMirror{Create: name == "", Settings: wire.MirrorSettings(b)})
}

func controlMirror(action wire.MirrorAction) func(*call) error {
	return func(c *call) error {
		var b apijson.MirrorControl
		if c.refuseUnknown(); c.r.ContentLength != 0 {
			c.body(&b)
		}
		refuseEmptyList(c, "topics", b.Topics)
		return answerMirror(c, &wire.ControlMirror{
			Name: c.r.PathValue("name"), Action: action, Topics: b.Topics, AcceptGaps: b.AcceptGaps, DenyWrites: b.DenyWrites, Force: b.Force,
		})
	}
}

func verifyMirror(c *call) error {
	var b apijson.MirrorRange
	c.refuseUnknown()
	c.body(&b, "topic", "partition_id")
	q := &wire.VerifyMirror{Name: c.r.PathValue("name"), Topic: b.Topic, Partition: b.Partition, From: b.From}
	return answerAccess(c, q, func(r *wire.VerifiedMirror) (any, wire.Refusal) {
		return apijson.MirrorVerification(r.MirrorVerification), r.Refusal
	})
}

// answerMirror responds with the mirror in the reply, or with 204 if it has none.
func answerMirror(c *call, q wire.Request) error {
	r, err := ask[*wire.Mirrors](c, q)
	if err != nil {
		return err
	}
	switch {
	case r.Refusal.Err() != nil:
		return &r.Refusal
	case len(r.Mirrors) == 0:
		return c.empty(http.StatusNoContent)
	default:
		return c.json(apijson.MirrorOf(&r.Mirrors[0]))
	}
}

// mirrors adds the metrics of the mirror partitions that this node leads.
func (s series) mirrors(from *mirroradmin.Service) {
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
	for name, n := range m.Problems {
		s.gauge("whippet_mirror_problems", "Topics, configs and ACLs that are not copied, and failing tasks.", float64(n), "mirror", name)
	}
	for name, age := range m.OffsetSyncAge {
		s.gauge("whippet_mirror_offset_sync_age_seconds", "Age of the group offsets that were copied last.", age, "mirror", name)
	}
}
