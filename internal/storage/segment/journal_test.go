package segment

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

const journalDir = "node"

// journalNode is a few logs with a journal, and what a crash may leave of each.
type journalNode struct {
	t       *testing.T
	mem     *vfs.Mem
	fs      vfs.FS
	rng     *rand.Rand
	hook    func(vfs.Op) error
	journal *journal.Journal
	marked  bool
	handles *Handles
	logs    []*Log
	models  []*model // nil while a log is being deleted
	term    uint64
	syncs   int
}

func newJournalNode(t *testing.T, seed uint64, logs int) *journalNode {
	n := &journalNode{t: t, mem: vfs.NewMem(seed), rng: rand.New(rand.NewPCG(seed, 2)), handles: NewHandles(16, 4096), term: 1}
	n.fs = vfs.NewFaulty(n.mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			n.syncs++
		}
		if n.hook != nil && op.Kind.Changes() {
			return n.hook(op)
		}
		return nil
	})
	n.journal = journal.New(journal.Config{
		FS: n.fs, Dir: journalDir, Bytes: 48 << 10, Run: seed << 32, Parallel: 1, Logger: slog.New(slog.DiscardHandler),
		Allowed: func() bool { return true }, Mark: func(m bool) error { n.marked = m; return nil },
		Wake: func() {}, ExpectFlushes: func(int) {},
	})
	if err := errors.Join(n.mem.MkdirAll(journalDir), n.mem.SyncDir(".")); err != nil {
		t.Fatal(err)
	}
	n.logs, n.models = make([]*Log, logs), make([]*model, logs)
	for i := range logs {
		n.create(i)
	}
	return n
}

func (n *journalNode) dir(i int) string { return fmt.Sprint(journalDir, "/p", i) }

func (n *journalNode) options() Options {
	return Options{Group: testGroup, SegmentBytes: 8000, SyncOnOpen: true, Handles: n.handles, Journal: n.journal}
}

func (n *journalNode) open(i int) {
	var err error
	if n.logs[i], _, err = List(n.fs, n.dir(i)).Open(n.options(), 0); err != nil {
		n.t.Fatal(err)
	}
}

func (n *journalNode) create(i int) {
	n.open(i)
	n.models[i] = &model{versions: [][]record.Entry{nil}, killed: [][]record.Entry{nil}}
}

// round appends to the given logs in one Flush, after dropping so many entries of the first.
func (n *journalNode) round(cut uint64, size int, logs ...int) []error {
	var ws []*Write
	for _, i := range logs {
		l := n.logs[i]
		st := l.active().end
		if cut = min(cut, st.Index); cut > 0 {
			var err error
			if st, err = l.stateAfter(st.Index - cut); err != nil {
				n.t.Fatal(err)
			}
			n.term++
			cut = 0
		}
		es := []record.Entry{{Index: st.Index + 1, Term: n.term, Data: recordtest.RandomBatch(n.rng, st.Offset, st.Timestamp+1, 2, size)}}
		if n.rng.IntN(40) == 0 {
			es[0].Data = record.AppendControl(nil, record.KindPurge, le.AppendUint64(nil, st.Generation+1))
		}
		n.models[i].place(es)
		w, err := l.Append(es)
		if err != nil {
			n.t.Fatal(err)
		}
		ws = append(ws, w)
	}
	_ = Flush(ws, 1)
	errs := make([]error, len(ws))
	for k, w := range ws {
		if errs[k] = w.Err(); errs[k] == nil {
			n.models[logs[k]].did(w.Last())
			n.models[logs[k]].synced()
		}
	}
	return errs
}

func (n *journalNode) mustRound(cut uint64, size int, logs ...int) {
	n.t.Helper()
	if err := errors.Join(n.round(cut, size, logs...)...); err != nil {
		n.t.Fatal(err)
	}
}

// warmUp appends until the next round of logs 0 and 1 is journaled.
func (n *journalNode) warmUp() {
	for n.journal.Stats().Records == 0 {
		n.mustRound(0, 20, 0, 1)
		n.journal.Maintain()
	}
}

// check recovers a copy of the disk, as a start does.
func (n *journalNode) check(when string, fs *vfs.Mem, powerCut bool) {
	if n.marked {
		found, err := journal.Read(fs, journalDir)
		if err == nil {
			err = journal.Replay(fs, journalDir, found.Records, 1)
		}
		if err != nil || found.Corrupt != nil {
			n.t.Fatalf("%s: %v, %v", when, err, found.Corrupt)
		}
		if powerCut {
			fs = fs.CrashClone(n.rng.Uint64()) // the replay must be durable
		}
	}
	for i, m := range n.models {
		if m == nil {
			continue
		}
		l, _, err := List(fs, n.dir(i)).Open(Options{Group: testGroup, SegmentBytes: 8000, SameBoot: !powerCut}, 0)
		if _, corrupt := errors.AsType[*record.CorruptionError](err); corrupt && powerCut && m.flushed == 0 {
			continue // see crashMachine.probe
		}
		if err == nil {
			err = m.matches(l, powerCut)
		}
		if err != nil {
			n.t.Fatalf("%s, power cut %v: log %d: %v", when, powerCut, i, err)
		}
	}
}

func (n *journalNode) checkPowerCuts(when string) {
	for seed := range uint64(8) {
		n.check(when, n.mem.CrashClone(seed), true)
	}
}

// TestJournalCrash cuts the power before every write and flush of logs that are appended to, rolled, purged, truncated, reopened and
// recreated while the journal wraps around. Nothing acknowledged may be lost, and nothing truncated may come back.
func TestJournalCrash(t *testing.T) {
	t.Parallel()
	seeds := uint64(1)
	if os.Getenv("WHIPPET_SLOW") != "" {
		seeds = 30
	}
	var total journal.Stats
	for seed := range seeds {
		n := newJournalNode(t, seed, 3)
		n.hook = func(op vfs.Op) error {
			when := fmt.Sprintf("seed %d, before %s %s", seed, op.Kind, op.Name)
			n.check(when, n.mem.CrashClone(n.rng.Uint64()), true)
			if n.rng.IntN(8) == 0 {
				n.check(when, n.mem.KillClone(), false)
			}
			return nil
		}
		for range 60 {
			order := n.rng.Perm(3)
			switch i, action := order[0], n.rng.IntN(20); action {
			case 0, 1:
				n.mustRound(1+n.rng.Uint64N(3), 300, order...)
			case 2:
				n.mustRound(0, 300, i)
			case 3, 4:
				if err := n.logs[i].Close(); err != nil {
					t.Fatal(err)
				}
				if action == 3 {
					n.open(i)
					continue
				}
				n.models[i] = nil
				if err := errors.Join(n.fs.RemoveAll(n.dir(i)), n.fs.SyncDir(journalDir)); err != nil {
					t.Fatal(err)
				}
				n.create(i)
			default:
				n.mustRound(0, 300, append(order, i)[n.rng.IntN(2):]...)
			}
			if n.rng.IntN(4) == 0 {
				n.journal.Maintain()
			}
		}
		if err := n.journal.Close(); err != nil || n.marked {
			t.Fatalf("close: %v, marked %v", err, n.marked)
		}
		n.checkPowerCuts("after the close")
		s := n.journal.Stats()
		total.Records, total.Checkpoints = total.Records+s.Records, total.Checkpoints+s.Checkpoints
	}
	if total.Records < 30*seeds || total.Checkpoints < 2*seeds {
		t.Errorf("the journal was hardly used: %+v", total)
	}
}

func TestJournalFlushCounts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name           string
		logs           []int
		syncs, records int
	}{
		{"small appends share a flush", []int{0, 1}, 1, 2},
		{"one log uses a journal that exists", []int{0, 0}, 1, 1},
		{"a log without a guard is flushed itself", []int{0, 1, 2}, 2, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newJournalNode(t, 1, 3)
			n.warmUp()
			n.syncs = 0
			before := n.journal.Stats().Records
			n.mustRound(0, 20, tt.logs...)
			if records := int(n.journal.Stats().Records - before); n.syncs != tt.syncs || records != tt.records {
				t.Errorf("%d flushes and %d records, want %d and %d", n.syncs, records, tt.syncs, tt.records)
			}
		})
	}
}

func TestLargeAppendsBypassJournal(t *testing.T) {
	l := newEnv(t, Options{}).l
	putIn(t, l, record.Entry{Index: 1, Term: 1})
	var run appendRun
	for _, wantDirect := range []bool{false, true} {
		w, err := l.Append([]record.Entry{{Index: l.LastIndex() + 1, Term: 1,
			Data: recordtest.Batch(l.NextOffset(), 1, make([]byte, maxJournaledBytes/2))}})
		if err != nil {
			t.Fatal(err)
		}
		if run.add(w); run.direct != wantDirect {
			t.Errorf("with %d bytes direct = %v", run.end-run.from, run.direct)
		}
	}
}

// TestJournalFails: when the journal cannot be created, written or flushed, the logs are flushed and no write fails.
func TestJournalFails(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		warm bool
		kind vfs.OpKind
		err  error
	}{
		{"full disk at creation", false, vfs.OpWrite, syscall.ENOSPC},
		{"partial write", true, vfs.OpWrite, &vfs.PartialError{N: 512, Err: syscall.ENOSPC}},
		{"failed flush", true, vfs.OpSync, syscall.EIO},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newJournalNode(t, 1, 2)
			if tt.warm {
				n.warmUp()
			}
			if n.journal.Stats().Failed {
				t.Error("the journal reports a failure before there is one")
			}
			failures := 0
			n.hook = func(op vfs.Op) error {
				if op.Kind == tt.kind && strings.HasSuffix(op.Name, journal.FileName) {
					failures++
					return tt.err
				}
				return nil
			}
			for range 4 {
				n.mustRound(0, 300, 0, 1)
				n.checkPowerCuts("after a round")
				n.journal.Maintain()
			}
			_, err := n.mem.Stat(journalDir + "/" + journal.FileName)
			if failures == 0 || n.marked || !vfs.IsNotExist(err) {
				t.Errorf("%d failures, marked %v, file: %v; want a failure and no journal", failures, n.marked, err)
			}
			if !n.journal.Stats().Failed {
				t.Error("the failure is not reported")
			}
			n.hook = nil
			for range 4 {
				n.mustRound(0, 300, 0, 1)
				n.checkPowerCuts("after the fault")
				n.journal.Maintain()
			}
			stats := n.journal.Stats()
			if stats.Failed || !stats.Active {
				t.Errorf("the journal has not resumed: %+v", stats)
			}
		})
	}
}

// TestJournalOutlivesFailedFlush: after a failed flush of a segment the journal has the only copy of acknowledged entries. It must
// neither be overwritten nor removed, and the other logs must go on, truncations included.
func TestJournalOutlivesFailedFlush(t *testing.T) {
	t.Parallel()
	n := newJournalNode(t, 1, 3)
	n.warmUp()
	n.hook = func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.HasPrefix(op.Name, n.dir(0)) {
			return syscall.EIO
		}
		return nil
	}
	if err := n.logs[0].Close(); !errors.Is(err, ErrSyncFailed) {
		t.Fatalf("close: %v", err)
	}
	n.hook = nil
	if _, _, err := List(n.fs, n.dir(0)).Open(n.options(), 0); !errors.Is(err, ErrSyncFailed) {
		t.Errorf("reopened without a replay: %v", err)
	}
	for range 30 {
		n.mustRound(0, 20, 1, 2)
		n.journal.Maintain()
	}
	if !n.journal.Stats().Failed {
		t.Error("the failed checkpoint is not reported")
	}
	n.mustRound(30, 20, 1, 2)
	if err := n.journal.Close(); !errors.Is(err, ErrSyncFailed) || !n.marked {
		t.Errorf("close: %v, marked %v", err, n.marked)
	}
	n.checkPowerCuts("at the end")
}
