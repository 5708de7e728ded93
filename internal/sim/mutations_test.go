package sim

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	pathpkg "path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var plant = flag.String("plant", "",
	"plant mutations, and write into docs/simulation.md how many seeds they live: all of them, or the new ones, which it lacks")

// mutationSeeds is within how many seeds a mutation has to be found.
const mutationSeeds = 200

// seedTests run seeds: one of them in each package of finders.
const seedTests = "TestSeeds|TestSimulated"

// finders has the packages whose simulation has to find a mistake in a folder. That of this package finds all others.
var finders = map[string]string{"../client": "../../client", "broker": "../../server", "cluster": "../../server", "gateway": "../../server"}

// mutation is a mistake that somebody could make.
type mutation struct {
	name     string
	file     string
	old, new string
}

// mutations are planted by TestMutations. What is replaced has to be in the file exactly once, so a change of the code may have
// to be followed here.
var mutations = []mutation{
	{"acknowledge before the commit", "partition/replica.go", "	p.admitTime = now\n	return s.Batch\n",
		"	p.admitTime = now\n	b := s.Batch\n	s.finish()\n	s.Done = nil\n	return b\n"},
	{"skip the duplicate check", "partition/dedup.go", "	if found {\n		return duplicate, o\n	}\n", "	_, _ = found, o\n"},
	{"forget requests in checkpoints", "partition/checkpoint.go",
		"uint32(dedup.kept))\n	for r := dedup.oldest; r != nil; r = r.next {", "0)\n	for r := (*dedupRow)(nil); r != nil; r = r.next {"},
	{"serve what is not committed", "partition/poll.go", "		next := p.next.Load()\n		if next > 0 {",
		"		next := max(p.next.Load(), log.NextOffset())\n		if next > 0 {"},
	{"skip the flush of the log", "segment/sync.go", "	j.err = j.hd.f.Datasync()\n", ""},
	{"skip the flush of votes", "nodedir/votes.go",
		"	if err := l.file.Datasync(); err != nil {\n		// Also when",
		"	if err := error(nil); err != nil {\n		// Also when"},
	{"go on with votes that were replaced", "vfs/fs.go",
		"		return fmt.Errorf(\"%w: %w\", ErrUnflushed, err)\n", "		return fmt.Errorf(\"flush: %w\", err)\n"},
	{"lose the send barrier", "partition/replica.go", "	if !p.leading || s.Barrier != nil && s.Barrier.Load() {", "	if !p.leading {"},
	{"trust a stale lease", "replica/presence/lease.go", "	if now < time.Duration(g.leased.Load()) {", "	if g.leased.Load() != 0 {"},
	{"vote after losing the log", "replica/suspect.go", "	g.setSuspicion(g.suspicion | g.host.dir.Suspects.Of(g.cfg.ID))\n",
		"	g.setSuspicion(0)\n"},
	{"trim on one replica only", "partition/cut.go", "	if keep > p.state.keep {", "	if keep > p.state.keep && len(rs) > 0 {"},
	{"refuse what is in the log when another node leads", "replica/runner.go",
		"	g.failWaiters(ErrOutcomeUnknown)\n	g.failReads(ErrNotLeader)\n	g.transferEnded(nil)",
		"	g.failWaiters(ErrNotAdmitted)\n	g.failReads(ErrNotLeader)\n	g.transferEnded(nil)"},
	{"let a sleeping group without its leader", "replica/runner.go", "		g.presence.Resign()\n", ""},
	{"decide by local settings when applying", "partition/apply.go", "p.run(c, r.bound)", "p.run(c, p.cfg.OffsetKeys)"},
	{"keep deleted logs in memory", "segment/log.go", "	l.o.Cache.forget(l)\n", ""},
	{"stand by what files had that were set aside", "replica/open.go", "g.told, g.fits = told{}, nil", "g.fits = nil"},
	{"take a heartbeat's word for old entries", "replica/guard.go", "	case g.suspicion == 0:\n		return g.raftLast",
		"	case true:\n		return g.raftLast"},
	{"take a log that is being replaced for a damaged one", "partition/poll.go",
		"; errors.Is(err, segment.ErrClosed) {\n			return ErrClosed\n		} else if err != nil {", "; err != nil {"},
	{"cut off what a consumer still needs", "partition/retain.go", "		low = min(low, s.offset+1)\n", "		_ = s\n"},
	{"keep stored offsets in a purge", "partition/cut.go", "	p.offsets.reset(nil)\n", ""},
	{"hand a partition over before its owner has stored", "partition/turns.go", "	return served == 0 || ok && ", "	return true || ok && "},
	{"let members of a group begin before another has ended", "partition/turns.go",
		"	if last != nil && last.member != member && last.running > 0 || !allowed() {", "	if !allowed() {"},
	{"let those who are no owners read for a group", "partition/turns.go", "last.running > 0 || !allowed()", "last.running > 0"},
	{"forget what the primary before has served", "partition/turns.go", "		served = t.before\n", "		served = 0\n"},
	{"keep the rights on a topic that has gone", "metadata/apply_topic.go", "	c.revoke(s.ID, t)\n", ""},
	{"replay under a new number", "../client/lane.go", "	if w.ambiguous {\n		w.replayed = true\n	} else {\n		w.id = 0\n	}\n",
		"	w.replayed, w.id = w.ambiguous, 0\n"},
	{"replay under another identity", "../client/lane.go", "	return w.on == l || l.ident == w.ident && l.caps.whippet",
		"	return true || l.caps.whippet"},
	{"do not wait for answers after a refusal", "../client/lane.go",
		"k.inFlight > 0 && (k.drain || k.on != l)", "k.inFlight > 0 && k.on != l"},
	{"write to two nodes at a time", "../client/lane.go", "k.inFlight > 0 && (k.drain || k.on != l)", "k.inFlight > 0 && k.drain"},
	{"take a refused replay for a refused write", "../client/lane.go",
		"	case w.ambiguous && (w.reply.Status != 0 || !w.reply.Operation.Metadata()):\n",
		"	case w.ambiguous && !w.reply.Operation.Partition():\n"},
	{"call a stop clean although a flush failed", "replica/host.go",
		"h.dir.Close(len(errs) == 0 && !h.unflushed())", "h.dir.Close(len(errs) == 0)"},
	{"keep the lease during a transfer", "replica/handover.go", "		g.presence.TransferBegun()\n", ""},
	{"count a flush of the volume for what came after it", "segment/write.go",
		"	l.inRound = l.o.Handles.volume.next()\n	s.changes++\n", "	s.changes++\n"},
	{"take what was trimmed for lost files", "segment/start.go", "{l.trim, l.marked}", "{l.trim}"},
	{"sleep with an offer", "replica/runner.go", "		g.offering || g.offer != nil ||\n", ""},
	{"read at a leader that its followers have overtaken", "replica/group.go", ":= g.commit.Load(), false", ":= uint64(0), false"},
	{"wait for a leader that is gone", "replica/presence/table.go", "in.silent >= t.cfg.ElectionTicks {", "false {"},
	{"have workers wait for each other", "broker/partitions.go",
		"	select {\n	case <-part.ready:\n	case <-p.ctx.Done():\n		return\n	}\n	err := p.work(nil, func() error {\n",
		"	err := p.work(nil, func() error {\n		select {\n		case <-part.ready:\n		case <-p.ctx.Done():\n			return nil\n		}\n"},
	{"hold a worker until a partition has a leader", "broker/partitions.go", "		return err\n	})\n	if part.err == nil && len(",
		"		if err == nil {\n			err = part.group.WaitReady(p.ctx)\n		}\n		return err\n	})\n	if part.err == nil && len("},
	{"go on behind a send that came back", "broker/send_queue.go", "	q.findFirst()\n	q.watch()\n", "	q.watch()\n"},
	{"keep the room of what was forwarded", "broker/send_queue.go", "		if first.held {\n			q.c.b.held.give(len(first.batch))\n		}\n", ""},
	{"let a poll wait although something came", "broker/park.go",
		"return e.passed(cat) }) {\n		k.remove(w)", "return e.passed(cat) }) && false {\n		k.remove(w)"},
	{"run what an old catalog names", "broker/partitions.go", "; !ok || now.Group() != id {\n", "; false && ok && now.Group() != id {\n"},
}

// TestMutations looks whether the mutations can still be planted; with -plant it does so, and runs seeds until each is found.
func TestMutations(t *testing.T) {
	known := readTable(t).rows
	for _, m := range mutations {
		t.Run(m.name, func(t *testing.T) {
			path, err := filepath.Abs(filepath.Join("..", m.file))
			if err != nil {
				t.Fatal(err)
			}
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if n := strings.Count(string(b), m.old); n != 1 {
				t.Fatalf("%s has %d times what is to be replaced:\n%s", m.file, n, m.old)
			}
			if *plant == "all" || *plant == "new" && known[m.name] == "" {
				m.survive(t, path, strings.Replace(string(b), m.old, m.new, 1))
			}
		})
	}
}

var (
	seedLine = regexp.MustCompile(`seed \d+: \d+ nodes`)
	failure  = regexp.MustCompile(`seeds.go:\d+: (.*)\n\s*The last lines`)
)

// survive runs seeds with a changed file, and notes how many it took and what was noticed.
func (m *mutation) survive(t *testing.T, path, text string) {
	dir := t.TempDir()
	changed, overlay, binary := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "sim.test")
	list, err := json.Marshal(map[string]map[string]string{"Replace": {path: changed}})
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string]string{changed: text, overlay: string(list)} {
		if err := os.WriteFile(name, []byte(b), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pkg := cmp.Or(finders[pathpkg.Dir(m.file)], ".")
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-overlay", overlay, "-o", binary, pkg).CombinedOutput(); err != nil {
		t.Fatalf("it does not compile: %v\n%s", err, out)
	}
	run := exec.CommandContext(t.Context(), binary, "-test.run", seedTests, "-test.v", "-test.failfast", "-test.timeout", "1h",
		"-first", "1", "-seeds", strconv.Itoa(mutationSeeds))
	out, err := run.CombinedOutput()
	found := failure.FindSubmatch(out)
	all := readTable(t)
	lived := len(seedLine.FindAll(out, -1))
	if err == nil || found == nil {
		t.Errorf("not found within %d seeds: %v", mutationSeeds, err)
		delete(all.rows, m.name)
	} else if out, err := exec.CommandContext(t.Context(), "go", "test", pkg, "-run", seedTests, "-seed", strconv.Itoa(lived)).
		CombinedOutput(); err != nil {
		t.Errorf("seed %d fails without the mutation too: %v\n%s", lived, err, out)
		delete(all.rows, m.name)
	} else {
		t.Logf("found after %d seeds: %s", lived, found[1])
		all.rows[m.name] = fmt.Sprintf("| %s | %d | %s |\n", m.name, lived, found[1])
	}
	all.write(t)
}

const (
	tablePath = "../../docs/simulation.md"
	tableHead = "| mutation | seeds | noticed as |\n|---|---:|---|\n"
)

// table is that of the documentation, between what is around it.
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
