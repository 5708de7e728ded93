package mutation

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	plansDir = "testdata/plans" // in the simulation's package
	// planSchedules is under how many schedules in a row a saved plan must fail with its bug. The gate runs it only once.
	planSchedules = 3
)

// savedPlans maps the name of each saved plan to that of its bug, which is the part before the first dot.
func savedPlans(t *testing.T) map[string]string {
	files, err := os.ReadDir(filepath.Join(simulation, plansDir))
	if err != nil {
		t.Fatal(err)
	}
	bugs := map[string]string{}
	for _, f := range files {
		bugs[strings.TrimSuffix(f.Name(), ".json")], _, _ = strings.Cut(f.Name(), ".")
	}
	return bugs
}

func TestEverySavedPlanHasItsBug(t *testing.T) {
	for plan, name := range savedPlans(t) {
		if !slices.ContainsFunc(all(), func(b bug) bool { return b.name == name }) {
			t.Errorf("nothing shows that the plan %s can fail: add the bug %q to knownBugs", plan, name)
		}
	}
}

func TestSavedPlansFailWithTheirBugs(t *testing.T) {
	binary := buildMutated(t)
	for plan, name := range savedPlans(t) {
		if !slices.Contains(chosenBugs(), name) {
			continue
		}
		t.Run(plan, func(t *testing.T) {
			t.Parallel()
			for schedule := 1; schedule <= planSchedules; schedule++ {
				v := simulate(t, binary, []string{name}, plan, "-plan", filepath.Join(plansDir, plan+".json"), "-schedule", fmt.Sprint(schedule))
				if v.violation == "" {
					t.Fatalf("schedule %d passes with the bug %s", schedule, name)
				}
				t.Log(v.violation)
			}
		})
	}
}
