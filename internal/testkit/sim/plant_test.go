package sim

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	mutate "github.com/whippetmq/whippet/test/simulation/mutation"
)

var plant = flag.String("plant", "match",
	"plant mutations and update their table in mutations.md: all, or the new ones that it lacks; "+
		"match only checks that they fit the source")

// mutationSeeds is within how many seeds a mutation has to be found.
const mutationSeeds = 200

// seedTests run seeds: one of them in each package of a finder.
const seedTests = "TestSeeds|TestSimulated"

// finder is a simulation that has to find mutations.
type finder struct {
	pkg   string
	fixed []uint64 // its seeds in the gate; nil = they are not chosen by mutations
}

func (m *mutation) finder() finder {
	if m.file == "node/store/diff.go" || m.file == "node/store/incarnation.go" { // the only files of their package that this simulation runs
		return finder{".", ClusterSeeds}
	}
	switch path.Dir(m.file) {
	case "../client":
		return finder{"../../../client", ClientSeeds}
	case "node/broker", "node/route", "node/store", "node/upkeep", "node/cluster", "gateway", "../server":
		return finder{pkg: "../../../test/integration/cluster"} // it has no seeds, only the scripted tests of moveMutations
	}
	return finder{".", ClusterSeeds}
}

// exercisedBy reports whether a seed runs the workload that the mutation needs. Only some seeds have idempotent producers, leases
// or a journal.
func (m *mutation) exercisedBy(seed uint64) bool {
	switch {
	case strings.Contains(m.name, "producer"):
		return hasIdempotentProducers(seed)
	case strings.Contains(m.name, "journal"):
		return hasJournal(seed)
	case m.file == "state/lease/table.go", m.file == "state/metadata/apply_lease.go":
		return seed%leaseEvery == 0
	}
	return true
}

// campaign is one run of TestMutations.
type campaign struct {
	killers map[string][]uint64 // by package: the seeds that have killed a mutation, in the order of their first kill
	kills   map[trial]int
	sound   map[trial]bool // the seed passes without a mutation
}

type trial struct {
	pkg  string
	seed uint64
}

// TestMutations plants each mutation and runs seeds until one notices it. At the end it lists the seeds that did, as candidates for
// ClusterSeeds and ClientSeeds. By default it only checks that the mutations fit the source.
func TestMutations(t *testing.T) {
	if !slices.Contains([]string{"all", "new", "match"}, *plant) {
		t.Fatalf("-plant is all, new or match, not %q", *plant)
	}
	known := readTable(t).rows
	c := campaign{map[string][]uint64{}, map[trial]int{}, map[trial]bool{}}
	for _, m := range mutations {
		t.Run(m.name, func(t *testing.T) {
			overlay := m.apply(t)
			if *plant == "all" || *plant == "new" && known[m.name] == "" {
				c.kill(t, &m, m.build(t, overlay))
			}
		})
	}
	for _, pkg := range []string{".", "../../../client"} {
		list := c.killers[pkg]
		slices.SortStableFunc(list, func(a, b uint64) int { return cmp.Compare(c.kills[trial{pkg, b}], c.kills[trial{pkg, a}]) })
		if len(list) > 0 {
			t.Logf("seeds that kill the mutations of %s, most kills first: %s", pkg, join(list, ", "))
		}
	}
}

// apply returns the source with the mutation.
func (m *mutation) apply(t *testing.T) mutate.Overlay {
	overlay := mutate.Overlay{}
	if err := overlay.Replace(filepath.Join("../..", m.file), m.old, m.new); err != nil {
		t.Fatal(err)
	}
	return overlay
}

// build compiles the finder's tests from the mutated source, and returns the binary.
func (m *mutation) build(t *testing.T, overlay mutate.Overlay) string {
	binary, err := overlay.Build(t.Context(), t.TempDir(), m.finder().pkg)
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

var (
	seedLine = regexp.MustCompile(`seed \d+: \d+ nodes`)
	failure  = regexp.MustCompile(`seeds.go:\d+: (.*)\n\s*The last lines`)
)

// kill runs seeds against a mutated binary until one fails. Those that have killed other mutations go first, then those of the gate, so
// that few seeds cover all mutations.
func (c *campaign) kill(t *testing.T, m *mutation, binary string) {
	f := m.finder()
	var order []uint64
	for _, s := range slices.Concat(c.killers[f.pkg], f.fixed, consecutive(1, leaseEvery*mutationSeeds)) {
		if len(order) < mutationSeeds && m.exercisedBy(s) && !slices.Contains(order, s) {
			order = append(order, s)
		}
	}
	run := exec.CommandContext(t.Context(), binary,
		"-test.run", seedTests, "-test.v", "-test.failfast", "-test.timeout", "1h", "-seed", join(order, ","))
	run.Dir = f.pkg
	out, err := run.CombinedOutput()
	found, tried := failure.FindSubmatch(out), len(seedLine.FindAll(out, -1))
	all := readTable(t)
	defer all.write(t)
	delete(all.rows, m.name)
	if err == nil || found == nil {
		t.Fatalf("not found within %d seeds: %v", tried, err)
	}
	killer := trial{f.pkg, order[tried-1]}
	if !c.sound[killer] {
		plain := exec.CommandContext(t.Context(), "go", "test", "-vet=off", f.pkg, "-run", seedTests, "-seed", fmt.Sprint(killer.seed))
		if out, err := plain.CombinedOutput(); err != nil {
			t.Fatalf("seed %d fails without the mutation too: %v\n%s", killer.seed, err, out)
		}
		c.sound[killer] = true
		c.killers[f.pkg] = append(c.killers[f.pkg], killer.seed)
	}
	c.kills[killer]++
	t.Logf("killed by seed %d after %d seeds: %s", killer.seed, tried, found[1])
	all.rows[m.name] = fmt.Sprintf("| %s | %d |\n", m.name, killer.seed)
}

func join(seeds []uint64, separator string) string {
	texts := make([]string, len(seeds))
	for i, s := range seeds {
		texts[i] = strconv.FormatUint(s, 10)
	}
	return strings.Join(texts, separator)
}

const (
	tablePath = "mutations.md"
	tableHead = "| Mutation | Killed by seed |\n|---|---:|\n"
)

// table has the rows of tablePath, and the text around them.
type table struct {
	before, after string
	rows          map[string]string // by mutation
}

func readTable(t *testing.T) table {
	b, err := os.ReadFile(tablePath)
	if err != nil {
		t.Fatal(err)
	}
	before, after, found := strings.Cut(string(b), tableHead)
	if !found {
		t.Fatalf("%s has no table of mutations", tablePath)
	}
	lines, after, _ := strings.Cut(after, "\n\n")
	rows := map[string]string{}
	for row := range strings.Lines(lines + "\n") {
		rows[strings.Split(row, " | ")[0][len("| "):]] = row
	}
	return table{before, after, rows}
}

// write drops the rows of mutations that there are no more.
func (b table) write(t *testing.T) {
	var rows strings.Builder
	for _, m := range mutations {
		rows.WriteString(b.rows[m.name])
	}
	if err := os.WriteFile(tablePath, []byte(b.before+tableHead+rows.String()+"\n"+b.after), 0o600); err != nil {
		t.Fatal(err)
	}
}
