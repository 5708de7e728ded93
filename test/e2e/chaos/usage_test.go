package chaos

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/ops/bench"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// logUsage prints the figures that must level off in a long run. The workload's topic is kept whole, so it is counted separately.
func (r *run) logUsage(n *harness.Node) {
	process, err := bench.ReadUsage(n.PID())
	must(r.t, err)
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID()))
	must(r.t, err)
	var kept wire.TopicDetails
	must(r.t, n.Call(r.t.Context(), &wire.GetTopic{Stream: wire.Name(stream), Topic: wire.Name(topic)}, &kept))
	var files, size int64
	must(r.t, filepath.Walk(n.Dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() { // files are deleted meanwhile
			files, size = files+1, size+info.Size()
		}
		return nil
	}))
	r.logf("%s uses %d MB of memory, %d descriptors, %d files, and %d MB of disk beside the workload's %d MB",
		n.Name, process.Resident/1e6, len(descriptors), files, (size-int64(kept.SizeBytes))/1e6, kept.SizeBytes/1e6)
}
