package mirror

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestAdvisedPatternExcludesTheGroup(t *testing.T) {
	for _, name := range []string{"", "a.b", "it's $(x)", "a\nb", "\xff", "日本", strings.Repeat("x", 2000)} {
		quoted := strings.Split(exclusionOf(name), "'")
		m := &metadata.Mirror{MirrorSettings: wire.MirrorSettings{Groups: "(?s).*", ExcludeGroups: quoted[1]}}
		if len(quoted) != 3 || m.MatchesGroup(name) || !m.MatchesGroup("a-b") {
			t.Errorf("%.20q: %s", name, exclusionOf(name))
		}
	}
}
