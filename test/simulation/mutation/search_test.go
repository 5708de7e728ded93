package mutation

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"
)

var (
	seedsFlag = flag.Uint64("seeds", 500, "within how many seeds a bug must be found")
	firstFlag = flag.Uint64("first", 1000, "the first of the consecutive seeds") // fixed, since others may by chance miss a rare bug
)

// controlSchedules is under how many schedules a failing seed must pass without bugs, whose absence changes the interleaving.
const controlSchedules = 3

// searchedBugs are those that -bugs names, or else those for which there is neither a saved plan nor an ordinary test.
func searchedBugs(t *testing.T) []string {
	if *bugsFlag != "" {
		return chosenBugs()
	}
	planned := slices.Collect(maps.Values(savedPlans(t)))
	return slices.DeleteFunc(chosenBugs(), func(name string) bool { return slices.Contains(planned, name) || hasOrdinaryTest(name) })
}

// TestSimulationFindsMutations demands for each bug a seed that fails with that bug alone, and passes without it.
func TestSimulationFindsMutations(t *testing.T) {
	binary := buildMutated(t)
	s := newSearch(searchedBugs(t), t.Logf, func(seed uint64, bugs []string, schedules int) verdict {
		return simulate(t, binary, bugs, fmt.Sprint("seed-", seed), "-seed", fmt.Sprint(seed), "-schedules", fmt.Sprint(schedules))
	})
	first := *firstFlag
	t.Logf("searching %d seeds from %d on for %d bugs", *seedsFlag, first, len(s.remaining()))
	saveProgress := func(next uint64) {
		flags := fmt.Sprintf("-first %d -bugs=%s\n", next, strings.Join(s.remaining(), ","))
		if err := os.WriteFile(filepath.Join(filepath.Dir(binary), "remaining"), []byte(flags), 0o644); err != nil {
			t.Error(err)
		}
	}
	var workers errgroup.Group
	workers.SetLimit(ParallelRuns())
	next := first
	for ; next < first+*seedsFlag && len(s.remaining()) > 0; next++ {
		seed := next
		workers.Go(func() error {
			if own := s.trySeed(seed); own.violation != "" {
				t.Errorf("seed %d fails without any bug: %s\n%s", seed, own.violation, own.replay)
			}
			return nil
		})
		saveProgress(seed)
	}
	_ = workers.Wait() // they return no errors
	saveProgress(next)
	for _, name := range s.remaining() {
		t.Errorf("missed %s: %d runs reached it and passed", name, s.survived[name])
	}
}

// search runs seeds with all bugs that have not been found, so that a seed that finds none costs one run.
type search struct {
	logf func(format string, args ...any)
	run  func(seed uint64, bugs []string, schedules int) verdict

	mu       sync.Mutex
	survived map[string]int // for each bug that has not been found, the runs that have reached it and passed
}

func newSearch(bugs []string, logf func(string, ...any), run func(uint64, []string, int) verdict) *search {
	s := &search{logf: logf, run: run, survived: map[string]int{}}
	for _, name := range bugs {
		s.survived[name] = 0
	}
	return s
}

func (s *search) remaining() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.survived))
}

// trySeed repeats a seed for as long as it finds bugs, because a violation hides the later ones. It returns a failure without bugs.
func (s *search) trySeed(seed uint64) (own verdict) {
	control := sync.OnceValue(func() verdict { return s.run(seed, nil, controlSchedules) })
	for bugs := s.remaining(); len(bugs) > 0; bugs = s.remaining() {
		together := s.runWith(seed, bugs)
		if together.violation == "" {
			break
		}
		if control().violation != "" {
			return control()
		}
		name, alone := s.bisect(seed, together.reached)
		if name == "" {
			s.logf("seed %d fails, but no single bug was confirmed: %.300s\n%s", seed, together.violation, together.replay)
			break
		}
		if s.markFound(name) {
			s.logf("found %s by seed %d: %.300s\n%s", name, seed, alone.violation, alone.replay)
		}
	}
	return verdict{}
}

// bisect returns a suspect with which alone the seed fails. It may find none if the failure needs several, or a certain interleaving.
func (s *search) bisect(seed uint64, suspects []string) (name string, alone verdict) {
	for len(suspects) > 0 {
		tried, others := s.split(suspects)
		switch v := s.runWith(seed, tried); {
		case v.violation == "":
			suspects = others
		case len(tried) == 1:
			return tried[0], v
		default:
			suspects = v.reached
		}
	}
	return "", verdict{}
}

// split divides suspects into parts that are about equally likely to have the cause. A bug that has often survived is unlikely to be it.
func (s *search) split(suspects []string) (likeliest, others []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	weight := func(name string) float64 { return 1 / float64(1+s.survived[name]) }
	suspects = slices.SortedStableFunc(slices.Values(suspects), func(a, b string) int { return cmp.Compare(weight(b), weight(a)) })
	total := 0.0
	for _, name := range suspects {
		total += weight(name)
	}
	n := 1
	for sum := weight(suspects[0]); n < len(suspects) && sum+weight(suspects[n]) <= total/2; n++ {
		sum += weight(suspects[n])
	}
	return suspects[:n], suspects[n:]
}

func (s *search) runWith(seed uint64, bugs []string) verdict {
	v := s.run(seed, bugs, 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range v.reached {
		if _, wanted := s.survived[name]; wanted && v.violation == "" {
			s.survived[name]++
		}
	}
	return v
}

// markFound returns false if another seed has found the bug meanwhile.
func (s *search) markFound(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, wanted := s.survived[name]
	delete(s.survived, name)
	return wanted
}

func TestSearchCreditsOnlyBugsThatFailAlone(t *testing.T) {
	const bugs = "abcdefgh"
	for name, c := range map[string]struct {
		failsWith, remaining string // a pattern of the active bugs, and those that are not found
		failsWithout         bool
	}{
		"no failure":           {"z", bugs, false},
		"the last bug":         {"h", "abcdefg", false},
		"any of three":         {"[adg]", "bcefh", false},
		"only two together":    {"a.*b|b.*a", bugs, false},
		"a bug of the product": {"", bugs, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSearch(strings.Split(bugs, ""), t.Logf, func(_ uint64, active []string, _ int) verdict {
				if regexp.MustCompile(c.failsWith).MatchString(strings.Join(active, "")) {
					return verdict{violation: "S1", reached: active}
				}
				return verdict{reached: active}
			})
			failsWithout := s.trySeed(1).violation != ""
			if got := strings.Join(s.remaining(), ""); got != c.remaining || failsWithout != c.failsWithout {
				t.Errorf("remaining %s, fails without bugs: %t; want %s, %t", got, failsWithout, c.remaining, c.failsWithout)
			}
		})
	}
}
