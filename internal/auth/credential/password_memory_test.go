package credential

import (
	"errors"
	"net/netip"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/auth/loginqueue"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// However many CPUs there are, no more hashes run than the memory account holds.
func TestHashesAreBoundedByMemory(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		account := &memory.New(1<<30, 1, 0)[memory.Passwords]
		h := NewHasher(Config{Workers: 96, Memory: account})
		finish := make(chan struct{})
		for range 200 {
			go func() { _ = h.run(t.Context(), netip.Addr{}, h.dummy, func() { <-finish }) }()
		}
		synctest.Wait()
		if used := account.Used(); used != 2*memoryKiB<<10 {
			t.Errorf("%d MiB in use of %d", used>>20, account.Size>>20)
		}
		close(finish)
		synctest.Wait()
		if account.Used() != 0 {
			t.Errorf("%d bytes were not given back", account.Used())
		}

		account.Add(account.Size)
		_, hashErr := h.Hash(t.Context(), "abc")
		_, verifyErr := h.Verify(t.Context(), referenceHash, "abc")
		_, unknownErr := h.VerifyLogin(t.Context(), Login{Name: "unknown", Password: "abc"})
		for _, err := range []error{hashErr, verifyErr, unknownErr} {
			if !errors.Is(err, loginqueue.ErrBusy) {
				t.Errorf("with a full account: %v", err)
			}
		}
	})
}

func TestHashLargerThanTheAccountRuns(t *testing.T) {
	h := NewHasher(Config{Memory: &memory.New(64<<20, 1, 0)[memory.Passwords]})
	ran := false
	if err := h.run(t.Context(), netip.Addr{}, h.dummy, func() { ran = true }); err != nil || !ran {
		t.Error(ran, err)
	}
}

func TestWorkersFollowTheCPULimit(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for cores, want := range map[int]int{1: 1, 2: 1, 3: 1, 8: 4} {
		runtime.GOMAXPROCS(cores)
		if got := NewHasher(Config{}).Queue().Limits().Workers; got != want {
			t.Errorf("%d workers on %d cores, want %d", got, cores, want)
		}
	}
}
