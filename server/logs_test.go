package server

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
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

// TestLogTail: of several log files the end is taken, whatever the limit cuts.
func TestLogTail(t *testing.T) {
	f, err := openRotating(t.TempDir()+"/whippet.log", 10, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	l := &logFiles{file: f}
	defer l.close()
	var all []byte
	for i := range byte(9) {
		line := slices.Concat(bytes.Repeat([]byte{'a' + i}, 6), []byte("\n"))
		all = append(all, line...)
		if _, err := f.Write(line); err != nil {
			t.Fatal(err)
		}
	}
	for limit := range len(all) + 10 {
		var out bytes.Buffer
		if err := l.tail(&out, int64(limit)); err != nil {
			t.Fatal(err)
		}
		if want := all[max(0, len(all)-limit):]; !bytes.Equal(out.Bytes(), want) {
			t.Fatalf("the last %d bytes are %q, not %q", limit, out.Bytes(), want)
		}
	}
}
