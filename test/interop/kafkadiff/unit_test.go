package kafkadiff

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSeedsRepeatAndUseEveryOperation(t *testing.T) {
	unused := maps.Clone(operations)
	for seed := range uint64(5 * len(themes)) {
		q, err := parseSequence(generate(seed, 2).String())
		if err != nil || !slices.Equal(q, generate(seed, 2)) {
			t.Fatalf("seed %d does not repeat: %v", seed, err)
		}
		for _, s := range q {
			delete(unused, s.op())
		}
	}
	for op := range unused {
		t.Errorf("no sequence has %s", op)
	}
	for _, text := range []string{"", "Fetch; Fly", "Fetch speed=1"} {
		if _, err := parseSequence(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestAnswersIgnoreOnlyWhatServersChoose(t *testing.T) {
	srv := new(server)
	observe := func(producer int64, state string) answer {
		s := newSession(srv, nil)
		s.answer, s.aliases[producer] = answer{}, "p"
		s.observe(&kmsg.DescribeTransactionsResponse{TransactionStates: []kmsg.DescribeTransactionsResponseTransactionState{
			{TransactionalID: s.prefix + "p", ProducerID: producer, ProducerEpoch: int16(producer), State: state},
		}})
		return s.answer
	}
	got := differingFields(observe(1, "Empty"), observe(2, "Ongoing"))
	if !slices.Equal(got, []string{"DescribeTransactions.TransactionStates[p].State"}) {
		t.Errorf("the answers differ in %q", got)
	}
}

func TestRulesAllowOnlyWhatTheyName(t *testing.T) {
	allowed := parseTable(t, `[[difference]]
allow = [
  { field = 'A.ErrorCode', kafka = 'NONE', whippet = 'BAD', step = 'Fetch', after = 'Produce' },
  { field = 'A.Offset', given = 'Note', diverges = true },
]`)
	for name, tt := range map[string]struct {
		kafka, whippet answer
		unlisted       string
	}{
		"equal":             {answer{"B": "1"}, answer{"B": "1"}, "Last"},
		"listed error":      {answer{"A.ErrorCode": "NONE", "A.Size": "1"}, answer{"A.ErrorCode": "BAD"}, "Last"},
		"longer value":      {answer{"A.ErrorCode": "NONE"}, answer{"A.ErrorCode": "BAD_TOO"}, "A.ErrorCode"},
		"second difference": {answer{"A.ErrorCode": "NONE"}, answer{"A.ErrorCode": "BAD", "B": ""}, "B"},
		"divergence":        {answer{"A.Offset": "1", "Note": ""}, answer{"A.Offset": "2", "Note": ""}, ""},
		"other situation":   {answer{"A.Offset": "1"}, answer{"A.Offset": "2"}, "A.Offset"},
		"both fail":         {answer{failed: "timeout"}, answer{failed: "timeout"}, failed},
	} {
		v := allowed.compare(sequence{"Produce", "Fetch", "Metadata"}, []answer{{}, tt.kafka, {"Last": "1"}}, []answer{{}, tt.whippet, {}})
		if (v.unlisted == nil) != (tt.unlisted == "") || v.unlisted != nil && v.unlisted.field != tt.unlisted {
			t.Errorf("%s: found %v, want %q", name, v.unlisted, tt.unlisted)
		}
	}
}

func TestShrinkKeepsTheNeededSteps(t *testing.T) {
	calls := 0
	play := func(sequences []sequence) (found []*mismatch) { // the bug needs A and any two B; without A another one appears
		calls++
		for _, q := range sequences {
			var m *mismatch
			if !slices.Contains(q, "A") {
				m = &mismatch{steps: q, field: "other"}
			} else if strings.Count(q.String(), "B;") >= 2 {
				m = &mismatch{steps: q, field: "bug"}
			}
			found = append(found, m)
		}
		return found
	}
	long := slices.Concat(generate(1, 2), sequence{"A", "B", "B"}, generate(2, 2), sequence{"B", "B", "C"})
	if got := shrink(play([]sequence{long}), play)[0].steps.String(); got != "A; B; B; C" || calls > 10 {
		t.Errorf("shrunk to %q in %d calls", got, calls)
	}
}
