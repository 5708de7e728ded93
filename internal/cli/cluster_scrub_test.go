package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestClusterScrub(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node := whippettest.Start(t)
	tcp := commandsOn(t, node, "tcp")
	tcp("stream create s", 0, "")
	tcp("topic create s t 1", 0, "")
	tcp("message send s t precious", 0, "")
	tcp("cluster scrub --status", 0, "idle.*never")
	tcp("cluster scrub --status --no-wait", 2, "cannot be combined")
	tcp("cluster scrub --rate 0", 2, "above 0")
	for _, transport := range []string{"tcp", "http"} {
		run := commandsOn(t, node, transport)
		run("cluster scrub --json", 0, `"running":false.*"verified_bytes":[1-9].*"last_completed":[1-9].*"damaged_segments":0`)
		run("cluster scrub none --status", 1, `node "none" not found`)
		run("cluster scrub --rate 5", 1, "between 64 KiB and 1 TiB")
	}
	logs, _ := filepath.Glob(filepath.Join(node.Dir(), "streams/*/topics/*/partitions/*/*/*.log"))
	content, err := os.ReadFile(logs[0])
	if err == nil {
		err = os.WriteFile(logs[0], bytes.Replace(content, []byte("precious"), []byte("specious"), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	tcp("cluster scrub", 1, "1 damaged segment.*cluster health")
	tcp("cluster health", 1, "s.t.*offsets 0 to 0")
}
