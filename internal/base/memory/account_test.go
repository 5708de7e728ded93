package memory

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/testkit/testdoc"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestManualIsCurrent(t *testing.T) {
	text := testdoc.Header("Account", "Share", "Maximum", "Contents", "When full")
	for _, r := range table {
		text += testdoc.Row(r.name, fmt.Sprint(r.percent, " %"), fmt.Sprintf("%d MiB%s", r.most>>20, r.parts), r.holds, r.full)
	}
	testdoc.Check(t, "reference/settings.md", "internal/base/memory/account.go", text)
}

// What does not lie in two accounts at once leaves room for what nobody counts.
func TestAccountsFitIntoTheProcess(t *testing.T) {
	for _, process := range []int64{256 << 20, 512 << 20, 4 << 30} {
		for _, tiered := range []bool{false, true} {
			var sum int64
			all := New(process, 5, 2)
			if tiered {
				FundRemote(all)
			}
			for i := range all {
				if i != Queues && i != Forwards && i != Mirror && i != Passwords && (tiered || i != Remote) {
					sum += all[i].Size
				}
			}
			if sum > process*6/10 || sum+all[Passwords].Size > process*65/100 {
				t.Errorf("%d MiB of %d", sum>>20, process>>20)
			}
		}
	}
	if a := &New(Unlimited, 5, 2)[Queues]; a.Part != 256<<20 || a.Size != 5*a.Part {
		t.Errorf("queues without a limit: %d in parts of %d", a.Size, a.Part)
	}
}

// Something large waits for half of an account at most, however many small ones come and go.
func TestLargeIsNotStarved(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		a := &New(Unlimited, 1, 0)[Polls]
		a.Size = 100
		a.Add(60)
		if a.Take(50) || !a.Take(40) || a.Full() != 1 {
			t.Fatalf("%d used", a.Used())
		}
		gone, taken := make(chan struct{}), make(chan bool, 1)
		go func() { taken <- a.TakeWhenFree(200, gone) }()
		synctest.Wait()
		a.Give(49)
		synctest.Wait()
		if len(taken) != 0 || a.Full() != 2 {
			t.Fatalf("%d used, full %d times", a.Used(), a.Full())
		}
		a.Give(1)
		if !<-taken || a.Used() != 250 {
			t.Fatalf("%d used", a.Used())
		}
		go func() { taken <- a.TakeWhenFree(1, gone) }()
		close(gone)
		if <-taken || a.Used() != 250 {
			t.Fatalf("taken by one that is gone: %d used", a.Used())
		}
		var busy *BusyError
		if err := fmt.Errorf("poll: %w", a.Busy()); !errors.As(err, &busy) || busy.Account != "polls" || a.Full() != 3 {
			t.Error(err, a.Full())
		}
	})
}
