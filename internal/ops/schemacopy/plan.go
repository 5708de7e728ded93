package schemacopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"

	"github.com/whippetmq/whippet/internal/gateway/schemaregistry"
)

// step is one change of the target.
type step struct {
	subject string
	title   string
	run     func(context.Context) error
	// overwrites is the warning for a step that may undo a change that was made in the target.
	overwrites string
}

// plan reads the target, and returns the steps after which it has all that the source has.
func plan(ctx context.Context, source *snapshot, to *schemaregistry.Registry) (steps []step, err error) {
	target, err := readSnapshot(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("read the target: %w", err)
	}
	versions := source.ordered()
	if err := checkConflicts(ctx, versions, target, to); err != nil {
		return nil, err
	}
	referenced := map[key]bool{}
	for _, v := range versions {
		for _, ref := range v.References {
			referenced[key{ref.Subject, ref.Version}] = true
		}
	}
	var lastDeletions []step
	for _, v := range versions {
		k, have := keyOf(v), target.find(keyOf(v))
		if have == nil || have.Deleted && !v.Deleted {
			s := step{subject: v.Subject, title: "import " + k.String(), run: func(ctx context.Context) error { return to.Register(ctx, v) }}
			if have != nil {
				s.overwrites = fmt.Sprintf("%v was soft-deleted in the target, and has been restored", k)
			}
			steps = append(steps, s)
		}
		if !v.Deleted || have != nil && have.Deleted {
			continue
		}
		deletion := step{subject: v.Subject, title: "soft-delete " + k.String()}
		deletion.run = func(ctx context.Context) error { return to.Delete(ctx, k.subject, k.number) }
		if referenced[k] { // after its users
			lastDeletions = append(lastDeletions, deletion)
		} else { // at once, because a later version may have the same schema
			steps = append(steps, deletion)
		}
		delete(target.configs, v.Subject) // deleting the only version deletes the config too
	}
	slices.Reverse(lastDeletions)
	return slices.Concat(steps, lastDeletions, configSteps(source, target, to)), nil
}

func configSteps(source, target *snapshot, to *schemaregistry.Registry) (steps []step) {
	for _, subject := range slices.Sorted(maps.Keys(source.configs)) {
		want, have := maps.Clone(source.configs[subject]), target.configs[subject]
		// The target may not know a field that the source reports with its default.
		maps.DeleteFunc(want, func(name string, value any) bool {
			return covers(nil, value) && covers(nil, have[name]) && covers(nil, source.configs[schemaregistry.Global][name])
		})
		if !covers(have, want) {
			set := func(ctx context.Context) error { return to.SetConfig(ctx, subject, want) }
			s := step{subject: subject, title: "set the config of " + scope(subject), run: set}
			if len(have) > 0 && len(target.subjects) > 0 {
				old, _ := json.Marshal(have) // it was decoded from JSON
				s.overwrites = fmt.Sprintf("the config of %s was %s, and has been overwritten with the source's", scope(subject), old)
			}
			steps = append(steps, s)
		}
	}
	return steps
}

// covers reports whether a JSON value has all that another has. An absent value equals false and an empty one.
func covers(have, want any) bool {
	switch want := want.(type) {
	case nil:
		return true
	case bool:
		on, _ := have.(bool)
		return on == want
	case []any:
		list, _ := have.([]any)
		return slices.EqualFunc(list, want, covers)
	case map[string]any:
		fields, _ := have.(map[string]any)
		for name, value := range want {
			if !covers(fields[name], value) {
				return false
			}
		}
		return true
	}
	return have == want
}

// checkConflicts fails if the target uses the id or the number of one of the versions for something else.
func checkConflicts(ctx context.Context, versions []*version, target *snapshot, to *schemaregistry.Registry) error {
	byID := map[int32]*version{}
	for _, v := range target.ordered() {
		byID[v.ID] = v
	}
	for _, v := range versions {
		if have := target.find(keyOf(v)); have != nil && have.ID != v.ID {
			return fmt.Errorf("%v has the id %d in the source, but %d in the target: to keep both ids, register the target's schema "+
				"under another subject there, then delete this version there permanently, and copy again", keyOf(v), v.ID, have.ID)
		}
		have := byID[v.ID]
		if have == nil {
			continue
		}
		if same, err := sameSchema(ctx, to, have, v); err != nil {
			return fmt.Errorf("look up %v in the target: %w", keyOf(v), err)
		} else if !same {
			return fmt.Errorf("the id %d is %v in the source, but another schema in the target (%v)", v.ID, keyOf(v), keyOf(have))
		}
	}
	return nil
}

// sameSchema compares a version of the target with one of the source. Each registry formats schemas in its own way, so the target decides
// if the texts differ.
func sameSchema(ctx context.Context, to *schemaregistry.Registry, have, want *version) (bool, error) {
	if reflect.DeepEqual(have.Content(), want.Content()) {
		return true, nil
	}
	found, err := to.Find(ctx, have.Subject, want, true)
	e, refused := errors.AsType[*schemaregistry.Refusal](err)
	if refused && (e.Status == http.StatusNotFound || e.Status == http.StatusUnprocessableEntity) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	same := found.ID == have.ID || reflect.DeepEqual(found.Content(), have.Content())
	return same && covers(have.Metadata, want.Metadata) && covers(have.RuleSet, want.RuleSet), nil
}
