package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// file is an audit file that can hang or fail.
type file struct {
	gate chan struct{} // writes wait until it is closed; nil = they do not wait

	mu     sync.Mutex
	text   bytes.Buffer
	err    error
	closed bool
}

func (f *file) Write(p []byte) (int, error) {
	if f.gate != nil {
		<-f.gate
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return 0, f.err
	}
	return f.text.Write(p)
}

func (f *file) Close() error {
	f.closed = true
	return nil
}

func (f *file) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
}

func (f *file) lines(t *testing.T) (lines []map[string]any) {
	t.Helper()
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	for line := range bytes.Lines(f.text.Bytes()) {
		var fields map[string]any
		if err := json.Unmarshal(line, &fields); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		lines = append(lines, fields)
	}
	return lines
}

func start(f *file, kinds ...Kind) *Log {
	return Start(Config{File: f, Node: "n1", Kinds: kinds, Logger: slog.New(slog.DiscardHandler)})
}

func TestLineFormat(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := new(file)
		l := start(f, Admin)
		l.Record(Event{Kind: Denied, User: "not selected"})
		l.Record(Event{Kind: Admin, User: "ann", Operation: "DeleteTopic", Result: Success, Index: 7, Details: `{"Topic":"t"}`})
		l.Close()
		const want = `{"time":"2000-01-01T00:00:00.000000Z","node":"n1","event":"admin","user":"ann","operation":"DeleteTopic",` +
			`"result":"success","index":7,"details":{"Topic":"t"},"count":1}` + "\n"
		if got := f.text.String(); got != want || !f.closed {
			t.Errorf("closed: %v, text:\n%s", f.closed, got)
		}
	})
}

func TestHostileNamesStayOneField(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := new(file)
		l := start(f, Login)
		defer l.Close()
		const name = "a\n{\"event\":\"admin\"}\r\"\\\u2028\x00日本語"
		l.Record(Event{Kind: Login, User: name, ClientID: "\xff", Reason: strings.Repeat("x", 1<<20)})
		lines := f.lines(t)
		if len(lines) != 1 || lines[0]["user"] != name || lines[0]["client_id"] != "\uFFFD" {
			t.Fatalf("%q", lines)
		}
		if reason := lines[0]["reason"].(string); reason != strings.Repeat("x", maxField)+"…" {
			t.Errorf("the reason has %d bytes", len(reason))
		}
	})
}

func TestEqualEventsAreCounted(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := new(file)
		l := start(f, Denied)
		denial := Event{Kind: Denied, User: "ann", Resource: "topic:a"}
		for range 10 * queueLength {
			l.Record(denial)
		}
		if lines := f.lines(t); len(lines) != 1 || lines[0]["count"] != 1.0 {
			t.Fatalf("at once: %v", lines)
		}
		time.Sleep(window + sweepInterval)
		if lines := f.lines(t); len(lines) != 2 || lines[1]["count"] != 10*queueLength-1.0 || lines[1]["resource"] != "topic:a" {
			t.Fatalf("after a minute: %v", lines)
		}
		for range 3 {
			l.Record(denial)
		}
		l.Close()
		if lines := f.lines(t); len(lines) != 4 || lines[2]["count"] != 1.0 || lines[3]["count"] != 2.0 || l.Dropped() != 0 {
			t.Errorf("after Close: %v, %d dropped", lines, l.Dropped())
		}
	})
}

func TestAFloodNeitherBlocksNorHidesChanges(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := &file{gate: make(chan struct{})}
		l := start(f, Denied, Admin)
		const denials = 2 * queueLength
		for i := range denials {
			l.Record(Event{Kind: Denied, Resource: strconv.Itoa(i)})
		}
		l.Record(Event{Kind: Admin, Index: 1})
		close(f.gate)
		l.Close()
		counts := map[any]float64{}
		for _, line := range f.lines(t) {
			counts[line["event"]] += line["count"].(float64)
		}
		if lost := counts["dropped"]; counts["admin"] != 1 || lost == 0 || counts["denied"]+lost != denials || lost != float64(l.Dropped()) {
			t.Errorf("%v, %d dropped", counts, l.Dropped())
		}
	})
}

func TestFailedWritesAreReportedLater(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := &file{err: errors.New("no space left on device")}
		l := start(f, Admin)
		defer l.Close()
		l.Record(Event{Kind: Admin, Index: 1})
		l.Record(Event{Kind: Admin, Index: 2})
		time.Sleep(5 * sweepInterval)
		f.fail(nil)
		time.Sleep(5 * sweepInterval)
		if lines := f.lines(t); len(lines) != 1 || lines[0]["event"] != "dropped" || lines[0]["count"] != 2.0 || l.Dropped() != 2 {
			t.Errorf("%v, %d dropped", lines, l.Dropped())
		}
	})
}

func TestCloseGivesUpOnAFileThatHangs(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := &file{gate: make(chan struct{})}
		defer close(f.gate)
		l, began := start(f, Admin), time.Now()
		l.Record(Event{Kind: Admin})
		if l.Close(); time.Since(began) != closeWait {
			t.Errorf("Close took %v", time.Since(began))
		}
	})
}
