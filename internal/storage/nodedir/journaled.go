package nodedir

import "github.com/whippetmq/whippet/internal/base/vfs"

// Journaled reports whether the directory's journal must be replayed before any log is opened.
func (d *Dir) Journaled() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.meta.journaled
}

// MarkJournaled sets what Journaled reports at the next start. While it is set, node.meta has a format version that releases without a
// journal refuse. Durable when it returns nil.
func (d *Dir) MarkJournaled(journaled bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	meta := d.meta
	meta.journaled = journaled
	if err := meta.save(&d.cfg); err != nil {
		return err
	}
	d.meta = meta
	return nil
}

// IsJournaled is Dir.Journaled for a directory that is not open.
func IsJournaled(fs vfs.FS, dir string) (bool, error) {
	m, err := readNodeMeta(fs, dir)
	return m.journaled, err
}
