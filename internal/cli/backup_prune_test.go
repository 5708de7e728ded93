package cli

import (
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/whippettest"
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

func TestPruneWarnsOfDeletedTopicsInScriptsToo(t *testing.T) {
	t.Parallel()
	env := map[string]string{"WHIPPET_CONNECT": whippettest.Start(t).ConnectionString(), "WHIPPET_KEYRING": "off", "HOME": t.TempDir()}
	run := func(args ...string) (stdout, stderr string) {
		t.Helper()
		var out, errs strings.Builder
		process := Process{
			Args: args, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs, Getenv: func(name string) string { return env[name] },
		}
		if code := Run(t.Context(), process); code != 0 {
			t.Fatalf("%v: exit code %d\n%s", args, code, &errs)
		}
		return out.String(), errs.String()
	}
	location := t.TempDir()
	run("topic", "create", "orders")
	run("backup", "create", location)
	run("topic", "delete", "orders")
	run("backup", "create", location)
	stdout, stderr := run("backup", "prune", location, "--keep-last", "1", "--json")
	if !strings.Contains(stderr, "is the last one of the deleted topic orders") || !strings.Contains(stdout, `["orders"]`) {
		t.Errorf("stdout: %s\nstderr: %s", stdout, stderr)
	}
}
