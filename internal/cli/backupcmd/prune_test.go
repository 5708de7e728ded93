package backupcmd

import (
	"math"
	"reflect"
	"testing"

	"github.com/whippetmq/whippet/internal/ops/backup"
)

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

func TestPruneCounts(t *testing.T) {
	all := backupPruneCmd{
		Keep: new("1"), KeepHourly: new("0"), KeepDaily: new("3"), KeepWeekly: new("4"), KeepMonthly: new("5"), KeepYearly: new("unlimited"),
	}
	policy, err := all.policy()
	if err != nil || !reflect.DeepEqual(policy, backup.Policy{Keep: 1, Daily: 3, Weekly: 4, Monthly: 5, Yearly: math.MaxInt}) {
		t.Errorf("%+v, %v", policy, err)
	}
	for i, refused := range []backupPruneCmd{
		{}, {KeepDaily: new("0")}, {Keep: new("0"), KeepDaily: new("1")}, {Keep: new("1"), KeepWeekly: new("-1")}, {KeepMonthly: new("6m")},
	} {
		if _, err := refused.policy(); err == nil {
			t.Errorf("case %d is accepted", i)
		}
	}
}
