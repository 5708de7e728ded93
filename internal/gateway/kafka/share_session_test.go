package kafka

import (
	"errors"
	"strconv"
	"testing"

	"github.com/whippetmq/whippet/internal/base/memory"
)

func TestShareSessionLimits(t *testing.T) {
	const size = 8 << 20
	account, owner := new(memory.Account), new(conn)
	sessions := newShareSessions(account, &waitBudget{free: size, byUser: map[uint32]int64{}}, func() uint64 { return 1 })
	open := func(user uint32, id, partitions int) error {
		s, err := sessions.open(shareMember{user, "g", strconv.Itoa(id)}, owner)
		if err != nil {
			return err
		}
		added := make([]sharePartition, partitions)
		for i := range added {
			added[i].index = int32(i)
		}
		return sessions.update(s, nil, added, nil)
	}
	opened := 0
	for open(1, opened, 1) == nil {
		opened++
	}
	if opened != maxShareSessions*3/4 {
		t.Errorf("one user has opened %d sessions", opened)
	}
	if err := errors.Join(open(1, 0, 1), open(2, 0, 1)); err != nil {
		t.Errorf("reopening a session, and that of another user: %v", err)
	}
	if err := open(2, 1, size/shareEntrySize); !errors.Is(err, errShareSessionLimit) {
		t.Errorf("too many partitions: %v", err)
	}
	if sessions.closeOwnedBy(owner); account.Used() != 0 || sessions.budget.free != size || sessions.slots.free != maxShareSessions {
		t.Errorf("%d bytes are still charged; %d bytes and %d sessions are free", account.Used(), sessions.budget.free, sessions.slots.free)
	}
}
