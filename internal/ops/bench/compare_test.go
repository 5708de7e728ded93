package bench

import (
	"errors"
	"slices"
	"testing"
)

func TestCompare(t *testing.T) {
	failure := errors.New("gone")
	speeds := []float64{10, 30, 20, 10, 30, 50} // other, this, other, ...
	for name, c := range map[string]struct {
		this        string
		fails       int // the turn that does
		other, runs []float64
		ratio       float64
	}{
		"two builds":       {"new", -1, []float64{10, 20, 30}, []float64{30, 10, 50}, 1.5},
		"one with itself":  {"old", -1, []float64{10, 20, 30}, []float64{30, 10, 50}, 1.5},
		"broken off":       {"new", 3, []float64{10, 20}, []float64{30}, 2},
		"only one got far": {"new", 1, nil, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var asked []string
			got, err := Compare(t.Context(), 3, "old", c.this, func(executable string) ([]Metric, error) {
				turn := len(asked)
				asked = append(asked, executable)
				if turn == c.fails {
					return nil, failure
				}
				return []Metric{{What: "speed", Value: speeds[turn], Unit: "msg/s"}, {What: "read", Unit: "B"}}, nil
			})
			if (c.fails >= 0) != errors.Is(err, failure) {
				t.Errorf("error %v", err)
			}
			if want := []string{"old", c.this, "old", c.this, "old", c.this}; c.fails < 0 && !slices.Equal(asked, want) {
				t.Errorf("measured %v", asked)
			}
			if c.other == nil {
				if len(got) > 0 {
					t.Errorf("compared with nothing: %+v", got)
				}
				return
			}
			if len(got) != 2 || !slices.Equal(got[0].OtherRuns, c.other) || !slices.Equal(got[0].ThisRuns, c.runs) || *got[0].Ratio != c.ratio ||
				got[1].Ratio != nil {
				t.Errorf("compared %+v", got)
			}
		})
	}
}
