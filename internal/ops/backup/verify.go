package backup

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// Verify reads a backup as Restore would, and returns all of its defects. For an encrypted backup without its key, it checks only the
// objects' checksums. Gaps are reported as an [IncompleteError].
func Verify(ctx context.Context, v *Vault, m *Manifest) error {
	blind := m.Encrypted && v.Open == nil
	if blind {
		v = &Vault{Store: v.Store, Open: func([]byte) ([]byte, error) { return nil, nil }}
	}
	var cat *metadata.Catalog // stays nil without the key
	faults := make([]error, len(m.Partitions)+1)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	check := func(i int, f func() error) {
		g.Go(func() error {
			if faults[i] = f(); errors.Is(faults[i], errKey) {
				return faults[i] // all others would say the same
			}
			return ctx.Err()
		})
	}
	check(len(m.Partitions), func() error {
		b, err := v.get(ctx, m, m.Catalog)
		if err == nil && !blind {
			cat, err = readCatalog(b)
		}
		return err
	})
	for i := range m.Partitions {
		check(i, func() error {
			p := &m.Partitions[i]
			var found []error
			if m.Encrypted && !blind {
				if _, err := v.offsets(p); err != nil {
					found = append(found, err)
				}
			}
			for _, s := range p.Segments {
				if s.Gap {
					continue // reported below
				}
				b, err := v.get(ctx, m, s.Object)
				if err == nil && !blind {
					_, err = s.check(b)
				}
				if errors.Is(err, errKey) {
					return err
				}
				found = append(found, err)
			}
			return errors.Join(found...)
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return errors.Join(append(faults, incomplete(m, cat))...)
}

// check walks the batches of a segment. The first sound bytes are whole batches, up to the one that is wrong.
func (s *Segment) check(b []byte) (sound int, err error) {
	next := s.First
	for sound < len(b) {
		batch, _, err := partition.ParseExported(b[sound:])
		if err == nil {
			err = batch.Verify()
		}
		if base := wire.Batch(batch).BaseOffset(); err == nil && base != next {
			err = fmt.Errorf("offset %d follows %d", base, next)
		}
		if err != nil {
			return sound, &CorruptError{s.Name, err.Error()}
		}
		sound, next = sound+len(batch), batch.End()
	}
	if next != s.Next {
		return sound, &CorruptError{s.Name, fmt.Sprintf("ends at offset %d instead of %d", next, s.Next)}
	}
	return sound, nil
}
