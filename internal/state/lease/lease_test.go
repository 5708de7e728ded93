package lease

import (
	"bytes"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

func leases(n int) []metadata.LeaseState {
	list := make([]metadata.LeaseState, n)
	for i := range list {
		list[i] = metadata.LeaseState{Session: uint64(i + 1), Active: uint64(i + 1)}
	}
	return list
}

// ticksToExpiry counts the ticks up to the first one that expires a session.
func ticksToExpiry(t *testing.T, table *Table, term uint64, list []metadata.LeaseState) (int, []metadata.ExpireSessions) {
	t.Helper()
	for n := 1; n < 100; n++ {
		if commands := table.Tick(term, list); commands != nil {
			return n, commands
		}
	}
	t.Fatal("no session expired")
	return 0, nil
}

func TestWhatRestartsALease(t *testing.T) {
	for name, tt := range map[string]struct {
		event func(*Table, []metadata.LeaseState)
		term  uint64
		want  int
	}{
		"nothing":                   {func(*Table, []metadata.LeaseState) {}, 1, 7},
		"a report of other numbers": {func(table *Table, _ []metadata.LeaseState) { table.Renew([]uint64{0, 2}) }, 1, 7},
		"a report":                  {func(table *Table, _ []metadata.LeaseState) { table.Renew([]uint64{1}) }, 1, 27},
		"a metadata change":         {func(_ *Table, list []metadata.LeaseState) { list[0].Active = 50 }, 1, 27},
		"a new term":                {func(*Table, []metadata.LeaseState) {}, 2, 27},
	} {
		t.Run(name, func(t *testing.T) {
			table, list := new(Table), leases(1)
			for range 20 {
				table.Tick(1, list)
			}
			tt.event(table, list)
			n, commands := ticksToExpiry(t, table, tt.term, list)
			if n != tt.want || len(commands) != 1 || commands[0].Term != tt.term || !slices.Equal(commands[0].Sessions, list) {
				t.Errorf("after %d ticks, want %d: %+v", n, tt.want, commands)
			}
			if table.Tick(tt.term, list) == nil {
				t.Error("an expiry that was not committed is not repeated")
			}
		})
	}
}

func TestTenThousandSessions(t *testing.T) {
	list := leases(10_000)
	var reporter Reporter
	for range 3 { // one link to each session would do
		for _, l := range list {
			reporter.Heard(l.Session)
		}
	}
	reports := reporter.Take()
	if len(reports) != 2 || len(reports[0])+len(reports[1]) != len(list) || reporter.Take() != nil {
		t.Fatalf("%d reports", len(reports))
	}
	var table Table
	table.Tick(1, list)
	table.Tick(1, list)
	table.Renew(reports[1])
	_, commands := ticksToExpiry(t, &table, 1, list)
	var expired []metadata.LeaseState
	for _, c := range commands {
		expired = append(expired, c.Sessions...)
	}
	if len(commands) != 8 || !slices.Equal(expired, list[:MaxReport]) {
		t.Errorf("%d sessions expired by %d commands", len(expired), len(commands))
	}
	table.Tick(1, list[:5])
	table.Renew(reports[1])
	if len(table.sessions) != 5 {
		t.Errorf("the table has %d entries for 5 sessions", len(table.sessions))
	}
}

func FuzzDecodeReport(f *testing.F) {
	f.Add([]byte{1, 2, 0, 0, 0, 0, 0, 0})
	f.Add([]byte{1})
	f.Add(make([]byte, 8*MaxReport+8))
	f.Fuzz(func(t *testing.T, b []byte) {
		report, err := DecodeReport(b)
		if err == nil && (len(report) > MaxReport || !bytes.Equal(report.Append(nil), b)) {
			t.Errorf("%x decodes to %v", b, report)
		}
	})
}
