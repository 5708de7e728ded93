package memory

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

const docs = "../../../docs/configuration.md"

// The document has the table, with the shares and bounds that there really are: WHIPPET_UPDATE=1 writes it there.
func TestDocumentation(t *testing.T) {
	const head = "| Account | Share | Maximum | Contents | When full |\n|---|---|---|---|---|\n"
	want := head
	for _, r := range table {
		want += fmt.Sprintf("| %s | %d %% | %d MiB%s | %s | %s |\n", r.name, r.percent, r.most>>20, r.parts, r.holds, r.full)
	}
	b, err := os.ReadFile(docs)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(b), head)
	old, after, _ := strings.Cut(rest, "\n\n")
	switch {
	case !found:
		t.Fatalf("%s has no table that begins with\n%s", docs, head)
	case head+old+"\n" == want:
	case os.Getenv("WHIPPET_UPDATE") == "1":
		if err := os.WriteFile(docs, []byte(before+want+"\n"+after), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("the table is not up to date (WHIPPET_UPDATE=1 go test ./internal/base/memory -run TestDocumentation), want\n%s", want)
	}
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
