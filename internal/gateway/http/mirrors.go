package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/protocol/schema"
	"github.com/whippetmq/whippet/wire"
)

func listMirrors(c *call) error {
	c.refuseUnknown()
	return answerAccess(c, &wire.GetMirrors{}, func(r *wire.Mirrors) (any, wire.Refusal) { return schema.MirrorsOf(r.Mirrors), r.Refusal })
}

func getMirror(c *call) error {
	c.refuseUnknown()
	return answerMirror(c, &wire.GetMirrors{Name: c.r.PathValue("name")})
}

// putMirror replaces the settings of the mirror that the path names, or creates a mirror if it names none.
func putMirror(c *call) error {
	name := c.r.PathValue("name")
	b := schema.MirrorSettings{Name: name, Groups: schema.AllGroups}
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
		var b schema.MirrorControl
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
	var b schema.MirrorRange
	c.refuseUnknown()
	c.body(&b, "topic", "partition_id")
	q := &wire.VerifyMirror{Name: c.r.PathValue("name"), Topic: b.Topic, Partition: b.Partition, From: b.From}
	return answerAccess(c, q, func(r *wire.VerifiedMirror) (any, wire.Refusal) {
		return schema.MirrorVerification(r.MirrorVerification), r.Refusal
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
		return c.json(schema.MirrorOf(&r.Mirrors[0]))
	}
}
