package schemacopy

import (
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

// compareGUIDs finds the versions that the target has, but not under the source's GUID. The built-in registry accepts a further GUID in an
// import. Another product derives them from its own spelling of a schema, which no copy can change, so for it the result is a warning.
func (d *difference) compareGUIDs(ctx context.Context, source, target *snapshot, to *registryclient.Client) (map[key]bool, error) {
	lacking := map[key]bool{}
	var example *version
	for _, v := range source.ordered() {
		if have := target.find(keyOf(v)); v.GUID == "" || have == nil || have.GUID == v.GUID {
			continue
		}
		known, err := to.KnowsGUID(ctx, v.GUID)
		if err != nil {
			return nil, fmt.Errorf("look up the GUID of %v in the target: %w", keyOf(v), err)
		}
		if !known {
			lacking[keyOf(v)] = true
			example = v
		}
	}
	if example == nil {
		return nil, nil
	}
	if _, err := to.Status(ctx); !errors.Is(err, registryclient.ErrNotFound) {
		return lacking, err
	}
	d.warnings = append(d.warnings, fmt.Sprintf("the target cannot decode records that name their schema by a GUID in a header: "+
		"it has other GUIDs for %d versions, such as %v", len(lacking), keyOf(example)))
	return nil, nil
}
