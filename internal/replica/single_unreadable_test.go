package replica

import (
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// submitBytes commits commands of about size bytes in all.
func submitBytes(t *testing.T, g *Group, size int) {
	t.Helper()
	const pad = 500
	for range size / pad {
		c := newCommand(g.Log().LastIndex())
		c.pad = pad
		if err := g.Submit(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if err := c.wait(t); err != nil {
			t.Fatal(err)
		}
	}
}

// unreadableCommands returns the disk of a stopped group, and its only segment. The checkpoint covers a page that cannot be read.
func unreadableCommands(t *testing.T) (vfs.FS, string) {
	mem := vfs.NewMem(1)
	h := openHost(t, testConfig(mem))
	g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
	submitBytes(t, g, 4*record.PageSize)
	file := g.Log().Segments()[0].File
	closeHost(t, h)
	if err := mem.Remove(indexOf(file)); err != nil { // so that the whole segment is read at the start
		t.Fatal(err)
	}
	return vfs.NewFaulty(mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && op.Name == file && op.Off < 2*record.PageSize && op.Off+int64(op.Len) > record.PageSize {
			return syscall.EIO
		}
		return nil
	}), file
}

func indexOf(segment string) string { return strings.TrimSuffix(segment, ".log") + ".index" }

func TestFullStateOnlyLogOpensWithAnUnreadableRange(t *testing.T) {
	inVirtualTime(t, testFullStateOnlyLogOpensWithAnUnreadableRange)
}

func testFullStateOnlyLogOpensWithAnUnreadableRange(t *testing.T) {
	fs, file := unreadableCommands(t)
	gc := groupConfig(5, &listMachine{t: t})
	gc.StateOnly = true
	gc.ControlBytes = record.PageSize
	g := startGroup(t, openHost(t, testConfig(fs)), gc)
	if got := g.Log().Segments(); got[len(got)-1].File == file {
		t.Errorf("no segment was started: %+v", got)
	}
}
