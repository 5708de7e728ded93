package registryapi

import (
	"context"
	"net/http"

	"github.com/whippetmq/whippet/internal/state/schemas"
)

func numberOf(v schemas.Version) int32 { return v.Number }

func listSubjects(c *call, state *schemas.State) (any, error) {
	return page(c, state.Subjects(c.prefix(), c.filter()), itself), nil
}

func listVersions(c *call, state *schemas.State) (any, error) {
	versions, err := state.Versions(c.subject, c.filter())
	return page(c, versions, numberOf), err
}

func getVersion(c *call, state *schemas.State) (any, error) {
	v, err := state.Version(c.subject, c.version, c.filter())
	if err != nil {
		return nil, err
	}
	return c.formatted(state, v)
}

func getByMetadata(c *call, state *schemas.State) (any, error) {
	keys, values, properties := c.query["key"], c.query["value"], map[string]string{}
	if len(keys) != len(values) {
		return nil, schemas.Errorf(http.StatusBadRequest, "invalid query: each key needs one value")
	}
	for i, key := range keys {
		properties[key] = values[i]
	}
	v, err := state.LatestWith(c.subject, properties, c.filter())
	if err != nil {
		return nil, err
	}
	return c.formatted(state, v)
}

func listReferrers(c *call, state *schemas.State) (any, error) {
	filter := schemas.WithDeleted
	if c.version == schemas.Latest {
		filter = c.filter()
	}
	v, err := state.Version(c.subject, c.version, filter)
	if err != nil {
		return nil, err
	}
	return page(c, idsOf(state.Referrers(c.filter(), v)), itself), nil
}

func lookUp(c *call, state *schemas.State) (any, error) {
	q, err := c.request()
	if err != nil {
		return nil, err
	}
	var v schemas.Version
	if err := c.registry.Compile(c.r.Context(), func(ctx context.Context) (err error) {
		v, err = state.Lookup(ctx, q, c.filter())
		return err
	}); err != nil {
		return nil, err
	}
	return c.formatted(state, v)
}

func checkCompatibility(c *call, state *schemas.State) (any, error) {
	q, err := c.request()
	if err != nil {
		return nil, err
	}
	reply := map[string]any{}
	return reply, c.registry.Compile(c.r.Context(), func(ctx context.Context) error {
		reasons, err := state.Check(ctx, q, c.version)
		if schemas.CodeOf(err) == schemas.InvalidSchema && c.flag("verbose") { // so that a build plugin goes on to its other files
			reasons = []string{err.Error()}
		} else if err != nil {
			return err
		}
		reply["is_compatible"] = len(reasons) == 0
		if c.flag("verbose") {
			reply["messages"] = append([]string{}, reasons...)
		}
		return nil
	})
}

func register(c *call) (any, error) {
	q, err := c.request()
	if err != nil {
		return nil, err
	}
	v, err := c.registry.Register(c.r.Context(), c.access, q)
	if err != nil {
		return nil, err
	}
	c.id = v.ID
	state, _, err := c.findSchema()
	if err != nil {
		return nil, err
	}
	return c.formatted(state, v)
}

func deleteVersion(c *call) (any, error) {
	return c.registry.DeleteVersion(c.r.Context(), c.access, c.subject, c.version, c.flag("permanent"))
}

func deleteSubject(c *call) (any, error) {
	versions, err := c.registry.DeleteSubject(c.r.Context(), c.access, c.subject, c.flag("permanent"))
	return page(c, versions, numberOf), err
}
