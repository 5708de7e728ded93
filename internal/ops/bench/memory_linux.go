package bench

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/units"
)

// TouchMemory writes to half of the free memory and gives it back. The host of a virtual machine provides a page when it is
// first written to, which costs ten times what a page costs that was used before: without this, a run would measure who used
// the machine before it.
func TouchMemory(ctx context.Context, progress io.Writer) error {
	half := freeMemory("/") / 2
	if progress != nil {
		_, _ = fmt.Fprintf(progress, "pre-faulting %s of free memory\n", units.Size(half))
	}
	b, err := unix.Mmap(-1, 0, int(half), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return fmt.Errorf("pre-fault %s of free memory: %w", units.Size(half), err)
	}
	defer func() { _ = unix.Munmap(b) }()   // it was mapped above
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // several times as fast where there are huge pages
	// Memory that another process, such as a second benchmark, allocates meanwhile counts against the same half. Otherwise the two would
	// use all memory.
	for rest := b; len(rest) > 0 && ctx.Err() == nil && freeMemory("/") > half; {
		step := rest[:min(len(rest), 64<<20)]
		for i := 0; i < len(step); i += os.Getpagesize() {
			step[i] = 1
		}
		rest = rest[len(step):]
	}
	return context.Cause(ctx)
}

// freeMemory is what nothing is kept in, under the limit of a container: beyond it, the process would be killed.
func freeMemory(root string) uint64 {
	return min(keyed(filepath.Join(root, "proc/meminfo"))["MemFree"]*1024, uint64(memory.Limit(os.DirFS(root))))
}
