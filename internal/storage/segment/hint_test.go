package segment

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

func TestHintIsReadOnlyByItsOwnLog(t *testing.T) {
	t.Parallel()
	const path = testDir + "/" + hintName
	newLog := func(seed uint64) *env {
		e := newEnv(t, Options{SegmentBytes: 2000})
		e.append(rand.New(rand.NewPCG(seed, 1)), 1, 10, 2, 100)
		return e
	}
	e := newLog(1)
	for index := uint64(1); index <= 10; index++ {
		if err := e.l.WriteHint(index, []byte("body")); err != nil {
			t.Fatal(err)
		}
		e.reopen(0)
		if got, ahead := e.l.ReadHint(10), e.l.ReadHint(index-1); string(got) != "body" || ahead != nil {
			t.Fatalf("hint at %d: %q, and before that index %q", index, got, ahead)
		}
	}
	file, _ := vfs.ReadFile(e.fs, path, maxHintFile)
	accepts := func(e *env, file []byte) bool {
		if err := vfs.ReplaceFile(e.fs, path, file); err != nil {
			t.Fatal(err)
		}
		return e.l.ReadHint(10) != nil
	}
	for i := range file {
		flipped := slices.Clone(file)
		flipped[i] ^= 1
		if accepts(e, flipped) || accepts(e, file[:i]) {
			t.Errorf("accepted with a flipped bit or an end at byte %d", i)
		}
	}
	if same, other := accepts(newLog(1), file), accepts(newLog(2), file); !same || other {
		t.Errorf("accepted by an equal log: %t; by one with other messages: %t", same, other)
	}
	last, err := entriesFrom(e.l, 10, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	last[0].Term++
	if e.put(last...); accepts(e, file) {
		t.Error("accepted after its last entry was replaced")
	}
}
