package debugcmd

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Cmd groups the commands that look into a node's files.
type Cmd struct {
	Dump debugDumpCmd `cmd:"" name:"dump" help:"Print the log of a partition or of the metadata, or a tiered object."`
}

type debugDumpCmd struct {
	Dir string `arg:"" name:"directory" type:"path" help:"Log directory, such as DATA/streams/0/topics/0/partitions/0-7, or object file."`
}

// Run prints the log. It only reads, so it may run while the server does. Corruption is reported as an error after everything is printed.
func (c *debugDumpCmd) Run(inv *core.Invocation) error {
	if st, err := os.Stat(c.Dir); err != nil {
		return fmt.Errorf("dump the log: %w", err)
	} else if !st.IsDir() {
		return c.dumpObject(inv, st)
	}
	if _, err := os.Stat(filepath.Join(c.Dir, nodedir.MetaName)); err == nil {
		return fmt.Errorf("%s is a node's data directory: specify one of its logs, such as %s or %s", c.Dir,
			filepath.Join(c.Dir, "metadata"), filepath.Join(c.Dir, "streams/0/topics/0/partitions/0-7"))
	}
	fs, corruptJournal, err := withJournal(vfs.OS(), c.Dir)
	if err != nil {
		return fmt.Errorf("dump %s: %w", c.Dir, err)
	}
	items, err := c.printItems(inv, func(visit dumpVisitor) error { return segment.Dump(fs, c.Dir, visit) })
	if err != nil {
		return err
	}
	if corruptJournal != nil {
		return fmt.Errorf("the end of the log may be missing, unless the node is running and has overwritten the journal meanwhile: %w",
			corruptJournal)
	}
	if items == 0 {
		return fmt.Errorf("%s is not a log directory: it has no segments", c.Dir)
	}
	return nil
}

type dumpVisitor = func(segment.DumpItem) error

// printItems prints what dump visits, and returns the number of items. It fails if any is corrupt.
func (c *debugDumpCmd) printItems(inv *core.Invocation, dump func(dumpVisitor) error) (int, error) {
	// A log can be long: it is written as it is read, with --json a document a line.
	buffered := bufio.NewWriterSize(inv.Out.W, 64<<10)
	inv.Out.W = buffered
	items, damaged := 0, uint32(0)
	err := dump(func(i segment.DumpItem) error {
		items++
		if i.Corrupt() {
			damaged++
		}
		inv.Out.Done(i, "%s", i)
		return errors.Join(inv.Out.Err(), inv.Ctx.Err())
	})
	if err := errors.Join(err, buffered.Flush()); err != nil {
		return 0, fmt.Errorf("dump %s: %w", c.Dir, err)
	}
	if damaged > 0 {
		return 0, fmt.Errorf("%s is corrupt in %s", c.Dir, render.Plural(damaged, "place"))
	}
	return items, nil
}
