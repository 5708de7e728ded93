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
	"strings"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

// step is one change of the target.
type step struct {
	subject string
	title   string
	run     func(context.Context) error
	// overwrites is the warning for a step that may undo a change that was made in the target.
	overwrites     string
	changesVersion bool
}

// difference is what the target lacks.
type difference struct {
	steps    []step   // after which it has all that it can have
	warnings []string // about the rest
}

// compare reads the target.
func compare(ctx context.Context, source *snapshot, to *registryclient.Client) (*difference, error) {
	target, err := readSnapshot(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("read the target: %w", err)
	}
	if err := checkConflicts(ctx, source.ordered(), target, to); err != nil {
		return nil, err
	}
	d := new(difference)
	lacksGUID, err := d.compareGUIDs(ctx, source, target, to)
	if err != nil {
		return nil, err
	}
	d.warnings = append(d.warnings, surplusSettings(source, target)...)
	d.steps = plan(source, target, lacksGUID, to)
	for _, s := range d.steps {
		if s.changesVersion && isAlias(target.configs[s.subject]) {
			return nil, fmt.Errorf("cannot %s, which is an alias in the target: delete its config there, and copy again", s.title)
		}
	}
	return d, nil
}

func plan(source, target *snapshot, lacksGUID map[key]bool, to *registryclient.Client) (steps []step) {
	versions := source.ordered()
	configs := maps.Clone(target.configs)
	referenced := map[key]bool{}
	for _, v := range versions {
		for _, ref := range v.References {
			referenced[key{ref.Subject, ref.Version}] = true
		}
	}
	var lastDeletions []step
	for _, v := range versions {
		k, have := keyOf(v), target.find(keyOf(v))
		restores := have != nil && have.Deleted && !v.Deleted
		imports := have == nil || restores || lacksGUID[k]
		if imports {
			s := step{subject: v.Subject, title: "import " + k.String(), changesVersion: true}
			s.run = func(ctx context.Context) error { return to.Register(ctx, v) }
			if restores {
				s.overwrites = fmt.Sprintf("%v was soft-deleted in the target, and has been restored", k)
			}
			steps = append(steps, s)
		}
		if !v.Deleted || !imports && have.Deleted {
			continue
		}
		deletion := step{subject: v.Subject, title: "soft-delete " + k.String(), changesVersion: true}
		deletion.run = func(ctx context.Context) error { return to.Delete(ctx, k.subject, k.number) }
		if referenced[k] { // after its users
			lastDeletions = append(lastDeletions, deletion)
		} else { // at once, because a later version may have the same schema
			steps = append(steps, deletion)
		}
		delete(configs, v.Subject) // deleting the only version deletes the config too
	}
	slices.Reverse(lastDeletions)
	return slices.Concat(steps, lastDeletions, configSteps(source, &snapshot{subjects: target.subjects, configs: configs}, to))
}

// onByDefault is the only field of a config whose absence means true.
const onByDefault = "validateNewSchemas"

func configSteps(source, target *snapshot, to *registryclient.Client) (steps []step) {
	for _, subject := range slices.Sorted(maps.Keys(source.configs)) {
		want, have := maps.Clone(source.configs[subject]), target.configs[subject]
		// The target may not know a field that the source reports with its default.
		maps.DeleteFunc(want, func(name string, value any) bool {
			return name != onByDefault && covers(nil, value) && covers(nil, have[name]) && covers(nil, source.configs[registryclient.Global][name])
		})
		if !covers(have, want) || want[onByDefault] == false && have[onByDefault] != false {
			set := func(ctx context.Context) error { return setConfig(ctx, to, subject, want) }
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

// surplusSettings describes the target's aliases, and the settings of copied subjects, that the source lacks. The source may have removed
// them since an earlier copy, or they may be the target's own, so they stay.
func surplusSettings(source, target *snapshot) (warnings []string) {
	for _, subject := range slices.Sorted(maps.Keys(target.configs)) {
		have := target.configs[subject]
		want, copied := source.configs[subject]
		if !copied && !isAlias(have) {
			continue
		}
		surplus := slices.DeleteFunc(slices.Sorted(maps.Keys(have)), func(name string) bool {
			return name == onByDefault || isEmpty(have[name]) || !isEmpty(want[name])
		})
		if len(surplus) > 0 {
			names := strings.Join(surplus, " and ")
			warnings = append(warnings, fmt.Sprintf("the config of %s keeps %s, which the source lacks", scope(subject), names))
		}
	}
	return warnings
}

func isEmpty(value any) bool { return value == "" || covers(nil, value) }

// setConfig sets the fields that the target accepts, even if it refuses others.
func setConfig(ctx context.Context, to *registryclient.Client, subject string, fields map[string]any) error {
	refusal := to.SetConfig(ctx, subject, fields)
	if !isInvalid(refusal) {
		return refusal
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if err := to.SetConfig(ctx, subject, map[string]any{name: fields[name]}); err != nil && !isInvalid(err) {
			return err
		}
	}
	return refusal
}

// isInvalid reports whether a registry has refused the content of a request.
func isInvalid(err error) bool {
	e, refused := errors.AsType[*registryclient.Refusal](err)
	return refused && e.Status == http.StatusUnprocessableEntity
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
func checkConflicts(ctx context.Context, versions []*version, target *snapshot, to *registryclient.Client) error {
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
func sameSchema(ctx context.Context, to *registryclient.Client, have, want *version) (bool, error) {
	if reflect.DeepEqual(have.Content(), want.Content()) {
		return true, nil
	}
	found, err := to.Find(ctx, have.Subject, want, true)
	if errors.Is(err, registryclient.ErrNotFound) || isInvalid(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	same := found.ID == have.ID || reflect.DeepEqual(found.Content(), have.Content())
	sameContract := sameObject(have.Metadata, want.Metadata) && sameObject(have.RuleSet, want.RuleSet)
	return same && sameContract && len(have.References) == len(want.References), nil // a lookup also finds what a request abbreviates
}

// sameObject allows for defaults that the target has added to metadata or rules.
func sameObject(have, want map[string]any) bool {
	return covers(have, want) && covers(nil, have) == covers(nil, want)
}
