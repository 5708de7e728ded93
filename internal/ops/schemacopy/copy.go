package schemacopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

const (
	importMode = "IMPORT"
	maxListed  = 20 // refusals in an error
)

// Result describes a copy that has been read back.
type Result struct {
	Subjects uint64   `json:"subjects"`
	Versions uint64   `json:"versions"` // of the source, including the soft-deleted ones
	Changes  uint64   `json:"changes"`  // imports, soft deletions and configs that the target lacked
	Warnings []string `json:"warnings,omitempty"`
}

// Run copies versions and configs. It restores the target's modes even if it fails or ctx ends.
func Run(ctx context.Context, from, to *registryclient.Client) (*Result, error) {
	source, err := readSnapshot(ctx, from)
	if err != nil {
		return nil, fmt.Errorf("read the source: %w", err)
	}
	missing, err := compare(ctx, source, to)
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	mode, err := to.Mode(ctx, registryclient.Global)
	if err != nil {
		return nil, fmt.Errorf("read the target's mode: %w", err)
	}
	steps := missing.steps
	if len(steps) > 0 {
		if err := apply(ctx, to, steps); err != nil {
			return nil, err
		}
		missing, err = compare(ctx, source, to)
		if err != nil {
			return nil, fmt.Errorf("verify the copy: %w", err)
		}
		if len(missing.steps) > 0 {
			return nil, fmt.Errorf("verify the copy: the target reported success, but did not %s", missing.steps[0].title)
		}
	}
	r := &Result{Subjects: uint64(len(source.subjects)), Versions: uint64(len(source.ordered())), Changes: uint64(len(steps))}
	r.Warnings = missing.warnings
	for _, s := range steps {
		if s.overwrites != "" {
			r.Warnings = append(r.Warnings, s.overwrites)
		}
	}
	if mode == importMode {
		r.Warnings = append(r.Warnings, `the target was already in the mode IMPORT, and stays in it: `+
			`for applications to register schemas, send {"mode":"READWRITE"} to PUT /mode`)
	}
	if n := len(source.skipped); n > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("subjects of other contexts were not copied: %d, such as %s", n, source.skipped[0]))
	}
	return r, nil
}

// apply runs the steps with the whole target in the mode IMPORT, so that it assigns no ids of its own meanwhile.
func apply(ctx context.Context, to *registryclient.Client, steps []step) (err error) {
	m := modes{registry: to, seen: map[string]bool{}}
	defer func() {
		if failure := m.restore(context.WithoutCancel(ctx)); failure != nil { // each request has a timeout
			err = errors.New(errors.Join(err, failure).Error()) // not to be taken for a mere cancellation
		}
	}()
	if err := m.allowImport(ctx, registryclient.Global); err != nil {
		return err
	}
	var refusals []string
	incomplete := map[string]bool{}
	for _, s := range steps {
		if err := m.allowImport(ctx, s.subject); err != nil {
			return err
		}
		err := s.run(ctx)
		switch e, _ := errors.AsType[*registryclient.Refusal](err); {
		case isInvalid(err): // one invalid schema must not keep the others from moving
			refusals, incomplete[s.subject] = append(refusals, fmt.Sprintf("%s: %.300s", s.title, e.Message)), true
		case incomplete[s.subject] && errors.Is(err, registryclient.ErrNotFound): // the deletion of a refused version
		case err != nil:
			return fmt.Errorf("%s: %w", s.title, err)
		}
	}
	if len(refusals) > 0 {
		return fmt.Errorf("the target refused %d of %d changes: %s", len(refusals), len(steps),
			strings.Join(refusals[:min(len(refusals), maxListed)], "; "))
	}
	return nil
}

// modes changes the modes of a registry temporarily.
type modes struct {
	registry *registryclient.Client
	seen     map[string]bool
	previous []savedMode
}

type savedMode struct{ subject, mode string }

func (m *modes) allowImport(ctx context.Context, subject string) error {
	if m.seen[subject] {
		return nil
	}
	m.seen[subject] = true
	mode, err := m.registry.Mode(ctx, subject)
	switch {
	case err != nil, mode == importMode:
	case mode != "":
		m.previous = append(m.previous, savedMode{subject, mode}) // first, because a request that fails may have taken effect
		// A request that is abandoned could take effect after the mode has been restored.
		err = m.registry.SetMode(context.WithoutCancel(ctx), subject, importMode)
	case subject == registryclient.Global:
		err = errors.New("it has no modes, so it cannot keep the ids")
	}
	if e, refused := errors.AsType[*registryclient.Refusal](err); refused && e.Status == http.StatusMethodNotAllowed {
		err = errors.New("it does not support that mode, so it cannot keep the ids")
	}
	if err != nil {
		return fmt.Errorf("set the mode of %s to IMPORT: %w", scope(subject), err)
	}
	return nil
}

func (m *modes) restore(ctx context.Context) (failures error) {
	for _, saved := range slices.Backward(m.previous) {
		setErr := m.registry.SetMode(ctx, saved.subject, saved.mode)
		if mode, err := m.registry.Mode(ctx, saved.subject); mode != saved.mode {
			left := fmt.Errorf("%s may still be in the mode IMPORT: set it back to %s", scope(saved.subject), saved.mode)
			failures = errors.Join(failures, left, cmp.Or(setErr, err))
		}
	}
	return failures
}

func scope(subject string) string {
	if subject == registryclient.Global {
		return "the target"
	}
	return "subject " + subject
}
