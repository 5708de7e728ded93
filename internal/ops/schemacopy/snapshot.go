package schemacopy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

type version = registryclient.Version

// key identifies a version.
type key struct {
	subject string
	number  int
}

func keyOf(v *version) key { return key{v.Subject, v.Version} }

func (k key) String() string { return fmt.Sprintf("version %d of %s", k.number, k.subject) }

// snapshot is the content of a registry's default context.
type snapshot struct {
	subjects map[string][]*version     // ascending
	configs  map[string]map[string]any // by subject, or registryclient.Global
	skipped  []string                  // subjects of other contexts, which have their own ids
}

func readSnapshot(ctx context.Context, r *registryclient.Client) (*snapshot, error) {
	names, err := r.AllSubjects(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the subjects: %w", err)
	}
	aliases, err := r.Aliases(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the aliases: %w", err)
	}
	names = slices.Compact(slices.Sorted(slices.Values(append(names, aliases...))))
	global, err := r.Config(ctx, registryclient.Global)
	if err != nil {
		return nil, fmt.Errorf("global config: %w", err)
	}
	s := &snapshot{subjects: map[string][]*version{}, configs: map[string]map[string]any{registryclient.Global: global}}
	var mu sync.Mutex // guards the maps
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(registryclient.MaxRequests)
	for _, name := range names {
		if strings.HasPrefix(name, ":.") {
			s.skipped = append(s.skipped, name)
			continue
		}
		readers.Go(func() error {
			config, err := r.Config(ctx, name)
			if err != nil {
				return fmt.Errorf("config of %s: %w", name, err)
			}
			read := r.History
			if isAlias(config) {
				read = r.HiddenHistory
			}
			history, err := read(ctx, name)
			if err != nil {
				return fmt.Errorf("subject %s: %w", name, err)
			}
			mu.Lock()
			defer mu.Unlock()
			s.configs[name] = config
			if len(history) > 0 {
				s.subjects[name] = history
			}
			return nil
		})
	}
	return s, readers.Wait()
}

func isAlias(config map[string]any) bool {
	alias, _ := config["alias"].(string)
	return alias != ""
}

// find returns nil if there is no such version.
func (s *snapshot) find(k key) *version {
	history := s.subjects[k.subject]
	if i, ok := slices.BinarySearchFunc(history, k.number, func(v *version, n int) int { return v.Version - n }); ok {
		return history[i]
	}
	return nil
}

// ordered returns all versions, each after its references and after the earlier versions of its subject.
func (s *snapshot) ordered() (all []*version) {
	visited := map[string]int{} // the number of versions, by subject
	var addUpTo func(subject string, last int)
	addUpTo = func(subject string, last int) {
		for history := s.subjects[subject]; visited[subject] < len(history); {
			v := history[visited[subject]]
			if last != registryclient.Latest && v.Version > last {
				return
			}
			visited[subject]++
			for _, ref := range v.References {
				addUpTo(ref.Subject, ref.Version)
			}
			all = append(all, v)
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(s.subjects)) {
		addUpTo(subject, registryclient.Latest)
	}
	return all
}
