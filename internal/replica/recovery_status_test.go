package replica

import "testing"

func TestGroupThatIsStartingHoldsNoRecoveryElection(t *testing.T) {
	h := &Host{groups: map[GroupID]*Group{5: nil}}
	if got := h.RecoveryElections(); len(got) != 0 {
		t.Errorf("got %v", got)
	}
}
