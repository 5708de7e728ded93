package replica

import "testing"

func TestGroupThatIsStartingHoldsNoRecoveryElection(t *testing.T) {
	h := &Host{groups: map[GroupID]*Group{5: nil}}
	got := h.RecoveryElections()
	if len(got) != 0 {
		t.Errorf("got %v", got)
	}
}
