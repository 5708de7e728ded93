package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/groupcmd"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestSeekRestoresAllOfASavedGroup(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	describe := func() (g groupcmd.SavedGroup) {
		t.Helper()
		if err := json.Unmarshal([]byte(mustRun(t, connect, "--json group describe g")), &g); err != nil {
			t.Fatal(err)
		}
		return g
	}
	save := func(g groupcmd.SavedGroup) string {
		t.Helper()
		name := filepath.Join(t.TempDir(), "offsets.json")
		text, _ := json.Marshal(g)
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	mustRun(t, connect, "stream create a", "topic create a t 3", "topic create a u 1", "message send a t --partition-id 0 m0 m1",
		"group seek g --to-offset 1 --topic a.t:0", "group seek other --to-group g")
	whole := describe()
	mustRun(t, connect, "group seek g --to start --topic a.t:1")
	filtered := describe()
	filtered.Offsets = slices.DeleteFunc(filtered.Offsets, func(o apijson.KafkaOffset) bool { return o.PartitionID == 1 })
	older := whole
	older.Uncommitted = nil

	for _, c := range []struct{ seek, offsets, kept string }{
		{"--to-file " + save(whole), "a.t:0=1 a.u:0=0", "a.u:0"},
		{"--to-file " + save(whole) + " --dry-run", "a.t:0=2 a.t:1=0 a.t:2=0 a.u:0=0", "a.u:0"},
		{"--to-file " + save(whole) + " --topic a.t", "a.t:0=1 a.u:0=0", ""},
		{"--to-file " + save(whole) + " --topic a.t:0", "a.t:0=1 a.t:1=0 a.t:2=0 a.u:0=0", ""},
		{"--to-file " + save(filtered), "a.t:0=1 a.t:1=0 a.t:2=0 a.u:0=0", "a.t:1,2,a.u:0"},
		{"--to-file " + save(older), "a.t:0=1 a.t:1=0 a.t:2=0 a.u:0=0", "a.t:1,2,a.u:0"},
		{"--to-group other", "a.t:0=1 a.t:1=0 a.t:2=0 a.u:0=0", "a.t:1,2,a.u:0"},
	} {
		mustRun(t, connect, "group seek g --to end --topic a.t,a.u")
		code, out := runLine(t.Context(), connect, "group seek g "+c.seek)
		_, advice, _ := strings.Cut(out, "whippet group offset-delete g --topic ")
		kept, _, _ := strings.Cut(advice, `"`)
		var offsets []string
		for _, o := range describe().Offsets {
			offsets = append(offsets, fmt.Sprintf("%s:%d=%d", o.Topic, o.PartitionID, *o.Committed))
		}
		if got := strings.Join(offsets, " "); code != exitOK || got != c.offsets || kept != c.kept {
			t.Errorf("%s: exit code %d and the offsets %s, want %s and a warning of %q\n%s", c.seek, code, got, c.offsets, c.kept, out)
		}
	}
}
