package server

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/node/cluster"
)

// TestReadableLines: nodes are called by their names, and what there is not is left out, in both forms.
func TestReadableLines(t *testing.T) {
	nodes := []config.Node{{Name: "a", ReplicaID: 0}, {Name: "b", ReplicaID: 1}}
	for format, want := range map[string]string{
		"text": "level=WARN msg=moved node=b from=a count=2\nlevel=WARN msg=moved error=gone\n",
		"json": `{"level":"WARN","msg":"moved","node":"b","from":"a","count":2}` + "\n" + `{"level":"WARN","msg":"moved","error":"gone"}` + "\n",
	} {
		c := DefaultConfig()
		c.Logging.Format = format
		replace := readable(cluster.New(cluster.Config{Nodes: nodes}).Name)
		var out bytes.Buffer
		log := slog.New(lines(c, &out, &slog.HandlerOptions{ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return replace(groups, a)
		}}))
		var none error
		log.Warn("moved", "node", uint64(2), "from", uint64(1), "count", uint64(2), "error", none)
		log.Warn("moved", "error", errors.New("gone"))
		if out.String() != want {
			t.Errorf("%s\nwant\n%s", out.String(), want)
		}
	}
}
