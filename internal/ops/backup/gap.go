package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// gapCause is the What of the CorruptError for a gap.
const gapCause = "were corrupt in the cluster when the backup was created"

// IncompleteError says that a backup was stored without messages that are corrupt in the cluster.
type IncompleteError struct {
	Messages uint64
	Gaps     []error
}

func (e *IncompleteError) Error() string {
	return fmt.Sprintf("%d messages are corrupt in the cluster and were skipped; everything else was backed up:\n%v",
		e.Messages, errors.Join(e.Gaps...))
}

// incomplete returns an *IncompleteError if a backup has gaps.
func incomplete(m *Manifest, cat *metadata.Catalog) error {
	if m.Missing == 0 {
		return nil
	}
	e := &IncompleteError{Messages: m.Missing}
	for i := range m.Partitions {
		p := &m.Partitions[i]
		for _, s := range p.Segments {
			if s.Gap {
				e.Gaps = append(e.Gaps, fmt.Errorf("%s from offset %d to %d", p.describe(cat), s.First, s.Next-1))
			}
		}
	}
	return e
}

// hasGap reports whether a gap begins in a range of offsets.
func (p *Partition) hasGap(first, next uint64) bool {
	return slices.ContainsFunc(p.Segments, func(s Segment) bool { return s.Gap && first <= s.First && s.First < next })
}
