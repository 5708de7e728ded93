package backup

import (
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

func TestIncrementalBackupAfterTheLogStartMovedIntoTheImage(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	s, v := newState(t), inDirectory(t)
	s.set("a", "b", "c", "d", "c")
	s.compact(4)
	s.set("e")
	create(t, s.c, v)
	trim := wire.RestoreMessages{Offsets: []wire.RestoredOffset{{Kind: command.RestoredLogStart, Offset: 1}}} // as DeleteRecords does
	_, err := s.c.RestoreMessages(t.Context(), trim)
	must(t, err)
	s.wantRestored(v, create(t, s.c, v))
}
