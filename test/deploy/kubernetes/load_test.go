package kubernetes

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"
)

// loadPartitions is the number of partitions of each client's topic.
const loadPartitions = 6

// ledger follows the records of one client, which has producers and a consumer group on a topic of its own.
type ledger struct {
	client string

	mu      sync.Mutex
	records map[string]*record // by value
	errors  []string           // that the application saw
}

type record struct{ sent, acked, read time.Time }

// note records that a value was "sent", "acked" or "read". Any other event is an error.
func (l *ledger) note(event string, at time.Time, value string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.records[value]
	switch {
	case event == "sent":
		l.records[value] = &record{sent: at}
	case event == "acked" && r != nil:
		r.acked = at
	case event == "read" && r != nil:
		if r.read.IsZero() { // a group may read a record again after a rebalance
			r.read = at
		}
	default:
		l.errors = append(l.errors, fmt.Sprintf("%s %s %s", at.Format(time.TimeOnly), event, value))
	}
}

// caughtUp returns an error unless a record was sent after a time, and all those that were sent before it are acknowledged and read.
func (l *ledger) caughtUp(with time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	later := false
	for value, r := range l.records {
		if r.sent.After(with) {
			later = true
		} else if r.acked.IsZero() || r.read.IsZero() {
			return fmt.Errorf("%s: record %s is pending: %+v; errors: %q", l.client, value, *r, l.errors)
		}
	}
	if !later {
		return fmt.Errorf("%s sends nothing; errors: %q", l.client, l.errors)
	}
	return nil
}

// longestWaits returns how long the records that were sent in a period have waited for their acknowledgement, and for the group.
func (l *ledger) longestWaits(from, to time.Time) (ack, read time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.records {
		if r.sent.After(from) && r.sent.Before(to) {
			ack = max(ack, r.acked.Sub(r.sent))
			read = max(read, r.read.Sub(r.sent))
		}
	}
	return ack, read
}

// verify compares the values that the topic has with the acknowledged ones.
func (l *ledger) verify(stored []string) (acked int, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	copies := map[string]int{}
	for _, value := range stored {
		copies[value]++
	}
	var problems []error
	for value, r := range l.records {
		if !r.acked.IsZero() {
			acked++
		}
		if copies[value] > 1 || copies[value] == 0 && !r.acked.IsZero() {
			problems = append(problems, fmt.Errorf("%s: record %s is stored %d times", l.client, value, copies[value]))
		}
	}
	for _, text := range l.errors {
		problems = append(problems, fmt.Errorf("%s: %s", l.client, text))
	}
	return acked, errors.Join(problems...)
}

// target is what a client needs to know.
type target struct{ host, password, topic, rack string }

// A loadFunc starts a client, and returns the function that stops it.
type loadFunc func(target, *ledger) (stop func(), _ error)

// program runs a client of testdata, which prints a line "EVENT MILLISECONDS VALUE" for each event.
func program(command ...string) loadFunc {
	return func(to target, l *ledger) (func(), error) {
		cmd := exec.Command(command[0], append(command[1:], to.host, to.topic, strconv.Itoa(loadPartitions))...)
		cmd.Env = append(os.Environ(), "PASSWORD="+to.password, "RACK="+to.rack)
		cmd.Stderr = os.Stderr
		events, err := cmd.StdoutPipe()
		if err != nil {
			return nil, err
		}
		err = cmd.Start()
		if err != nil {
			return nil, err
		}
		var reading sync.WaitGroup
		reading.Go(func() { readEvents(events, l) })
		return func() {
			_ = cmd.Process.Kill() // it may have failed, which the ledger shows
			reading.Wait()
			_ = cmd.Wait()
		}, nil
	}
}

func readEvents(events io.Reader, l *ledger) {
	lines := bufio.NewScanner(events)
	for lines.Scan() {
		event, rest, _ := strings.Cut(lines.Text(), " ")
		stamp, value, _ := strings.Cut(rest, " ")
		milliseconds, err := strconv.ParseInt(stamp, 10, 64)
		if err != nil {
			l.note("printed", time.Now(), lines.Text())
			continue
		}
		l.note(event, time.UnixMilli(milliseconds), value)
	}
}
