package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeSystem is its own topic and producer. A send takes a millisecond.
type fakeSystem struct {
	servers

	loses, hangs bool
	stored       atomic.Int64
}

func (f *fakeSystem) nodes() *servers                                       { return &f.servers }
func (*fakeSystem) start(context.Context) error                             { return nil }
func (*fakeSystem) clients(load) []string                                   { return []string{"fake"} }
func (f *fakeSystem) newTopic(context.Context, load) (topic, error)         { return f, nil }
func (f *fakeSystem) newProducer(context.Context, string) (producer, error) { return f, nil }
func (f *fakeSystem) count(context.Context) (int, error)                    { return int(f.stored.Load()), nil }
func (*fakeSystem) remove(context.Context) error                            { return nil }
func (*fakeSystem) flush(context.Context) error                             { return nil }
func (*fakeSystem) close()                                                  {}

func (*fakeSystem) read(context.Context, int, func()) (tally, error) {
	return tally{}, errors.ErrUnsupported
}

func (f *fakeSystem) send(ctx context.Context, _ int, values [][]byte) error {
	if f.hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	time.Sleep(time.Millisecond)
	if !f.loses {
		f.stored.Add(int64(len(values)))
	}
	return nil
}

func TestRowSurvivesSystemsThatFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := load{values: make([][]byte, 100), size: 1, batch: 10, inFlight: 1, producers: 4, partitions: 8, durable: true}
		r := &row{What: "8 partitions", Unit: unitRate, Nodes: 3, load: l}
		settings := &run{duration: 10 * time.Millisecond, timeout: time.Second, megabytes: 1}
		c := newContest(settings, r)
		c.enter(columnWhippet, &deployment{system: &fakeSystem{}}, l)
		c.enter(columnReplicated, &deployment{err: errors.New("no start")}, l)
		c.enter(columnKafka, &deployment{system: &fakeSystem{loses: true}}, l)
		c.enter(columnNATS, &deployment{system: &fakeSystem{hangs: true}}, l)
		c.measure(t.Context(), 2)
		if got := r.Systems[columnWhippet]; got.Value != 40_000 || len(got.Runs["fake"]) != 2 {
			t.Errorf("4 producers with 10 messages per millisecond each: %+v", got)
		}
		if got := r.Systems[columnKafka].Error; !strings.Contains(got, "but the servers hold 0") {
			t.Errorf("error of the system that loses messages: %q", got)
		}
		if got := r.markdown(); !strings.HasSuffix(got, "| failed | failed | timed out | n/a | n/a | n/a |\n") || len(settings.failures) != 3 {
			t.Errorf("row %q, failures %v", got, settings.failures)
		}
	})
}

func TestRowShowsMediansOfTheBestClient(t *testing.T) {
	of := func(client string, values ...float64) *result {
		r := &result{Runs: map[string][]figure{}}
		for _, v := range values {
			r.add(client, figure{Value: v, CPU: 2}, unitRate)
		}
		return r
	}
	nats := of("async", 100)
	for _, v := range []float64{400, 90, 500} {
		nats.add("fast", figure{Value: v, CPU: 12}, unitRate)
	}
	r := row{What: "Produce", Unit: unitRate, Nodes: 1}
	r.Systems = map[string]*result{columnWhippet: of("client", 1e6, 1_468_000), columnNATS: nats}
	if got, want := r.markdown(), "| 1 | Produce | 1,230,000/s · 2.00 µs | n/a | 400/s · 12.0 µs (fast) | n/a | 3085 |\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSelectRows(t *testing.T) {
	all := []row{{Name: "produce-1kb-1"}, {Name: "produce-100b-1"}, {Name: "durable-64"}, {Name: "durable-512"}}
	for list, want := range map[string]int{"": 4, "durable": 2, "durable-64,produce-1kb": 2, "produce-1": -1, "durable,nope": -1} {
		if got, err := selectRows(all, list); (err != nil) != (want < 0) || err == nil && len(got) != want {
			t.Errorf("selectRows(%q) = %v, %v", list, got, err)
		}
	}
}

func TestPartitionsOfProducers(t *testing.T) {
	if got := (load{producers: 64, partitions: 200}).partitionsOf(7); !slices.Equal(got, []int{7, 71, 135, 199}) {
		t.Errorf("more partitions than producers: %v", got)
	}
	if got := (load{producers: 4, partitions: 1}).partitionsOf(3); !slices.Equal(got, []int{0}) {
		t.Errorf("one partition: %v", got)
	}
}

func TestMedian(t *testing.T) {
	if odd, even := median([]float64{3, 1, 2}), median([]float64{4, 1, 2, 3}); odd != 2 || even != 2.5 {
		t.Error(odd, even)
	}
}
