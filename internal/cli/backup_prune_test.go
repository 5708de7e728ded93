package cli

import "testing"

func TestPruneRefusesMinutesThatMayMeanMonths(t *testing.T) {
	for within, ambiguous := range map[string]bool{
		"6m": true, "1y6m": true, "2m3d": true, "6 m": true, "6min": false, "6months": false, "500ms": false, "30d": false,
	} {
		_, err := (&backupPruneCmd{KeepWithin: &within}).policy()
		if (err != nil) != ambiguous {
			t.Errorf("--keep-within %s: %v", within, err)
		}
	}
}
