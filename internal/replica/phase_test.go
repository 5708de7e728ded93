package replica

import "testing"

func TestPhaseTransitions(t *testing.T) {
	for _, tt := range []struct {
		name     string
		from, to phase
		legal    bool
	}{
		{"a repair ends", phaseSuspended, phaseReplicating, true},
		{"a fenced group stops", phaseFenced, phaseStopped, true},
		{"a fenced group resumes with the log that it had", phaseFenced, phaseReplicating, false},
		{"a fenced group is reopened", phaseFenced, phaseInstalling, true},
		{"a stopped group resumes", phaseStopped, phaseReplicating, false},
		{"a group stops while its files are replaced", phaseInstalling, phaseStopped, false},
		{"a sole voter installs a snapshot", phaseSolo, phaseInstalling, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := tt.from
			defer func() {
				if panicked := recover() != nil; panicked == tt.legal || (p == tt.to) != tt.legal {
					t.Errorf("panicked %t, now in phase %d", panicked, p)
				}
			}()
			p.enter(tt.to)
		})
	}
}
