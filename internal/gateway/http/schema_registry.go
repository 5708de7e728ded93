package http

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

var errNoRegistry = &problem{http.StatusNotFound, "not_found", recordview.ErrNoRegistry.Error()}

// newDecoder returns the decoder for the records of one response.
func (g *Gateway) newDecoder() recordview.Decoder {
	if g.schemas == nil {
		return recordview.Decoder{}
	}
	return recordview.Decoder{Schemas: g.schemas, MaxWait: browseWait}
}

// readSubjects is required on all streams, because subjects are named after topics.
var readSubjects = metadata.Action{Rule: metadata.RuleReadStreams, Operation: acl.Describe}

func listSubjects(c *call) error {
	if err := c.requireReadSubjects(); err != nil {
		return err
	}
	subjects := []string{}
	if c.g.schemas != nil {
		var err error
		if subjects, err = c.g.schemas.Subjects(c.r.Context()); err != nil {
			return registryFailed(err) // even 404: its URL is wrong
		}
	}
	return c.json(struct {
		Configured bool     `json:"configured"`
		Subjects   []string `json:"subjects"`
	}{c.g.schemas != nil, subjects})
}

func getSubject(c *call) error {
	subject, version := cmp.Or(c.values.Get("name"), c.r.PathValue("subject")), registryclient.Latest
	if c.values.Has("version") && c.values.Get("version") != "latest" {
		version = int(c.query("version", 31))
	}
	switch err := c.requireReadSubjects(); {
	case err != nil:
		return err
	case c.err != nil:
		return c.err
	case c.g.schemas == nil:
		return errNoRegistry
	}
	var versions []int
	v, err := c.g.schemas.Version(c.r.Context(), subject, version)
	if err == nil {
		versions, err = c.g.schemas.Versions(c.r.Context(), subject)
	}
	if errors.Is(err, registryclient.ErrNotFound) {
		return errAbsent
	}
	if err != nil {
		return registryFailed(err)
	}
	return c.json(struct {
		Subject    string                     `json:"subject"`
		Version    int                        `json:"version"`
		Versions   []int                      `json:"versions"`
		ID         int32                      `json:"id"`
		Type       string                     `json:"type"`
		Schema     string                     `json:"schema"`
		References []registryclient.Reference `json:"references"`
	}{subject, v.Version, versions, v.ID, v.Type, v.Schema, append([]registryclient.Reference{}, v.References...)})
}

func registryFailed(err error) error {
	return &problem{http.StatusBadGateway, "schema_registry_failed", err.Error()}
}

func (c *call) requireReadSubjects() error {
	access, err := c.access()
	if err != nil {
		return err
	}
	return access.Require(readSubjects, metadata.AllStreams())
}
