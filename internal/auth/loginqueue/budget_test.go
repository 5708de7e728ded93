package loginqueue

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestJobsGetHalfOfTheCPU(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		cores        float64
		jobs         int
		elapsed, cpu time.Duration // of the process, in each job
		want         time.Duration
	}{
		"a few logins do not wait":  {cores: 0.1, jobs: 5, elapsed: 10 * ms, cpu: 10 * ms, want: 50 * ms},
		"a flood is paced":          {cores: 0.1, jobs: 101, elapsed: 10 * ms, cpu: 10 * ms, want: 19*time.Second + 10*ms},
		"throttling is not charged": {cores: 0.1, jobs: 101, elapsed: 100 * ms, cpu: 10 * ms, want: 19*time.Second + 100*ms},
		"nor are other cores":       {cores: 2, jobs: 300, elapsed: 10 * ms, cpu: 20 * ms, want: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var used time.Duration
				q := New(Limits{Workers: 1})
				q.processCPU = func() time.Duration { return used }
				q.LimitCPU(func() float64 { return tt.cores })
				began := time.Now()
				for range tt.jobs {
					err := q.Run(t.Context(), flooder, func() {
						time.Sleep(tt.elapsed)
						used += tt.cpu
					})
					if err != nil {
						t.Fatal(err)
					}
				}
				if took := time.Since(began).Round(ms); took != tt.want {
					t.Errorf("took %v, want %v", took, tt.want)
				}
			})
		})
	}
}

func TestBudgetFollowsAResize(t *testing.T) {
	cores := 2.0
	b := &budget{readCores: func() float64 { return cores }}
	now := time.Unix(100, 0)
	if pause := b.charge(time.Second, now, now); pause > 0 {
		t.Errorf("with two cores: a pause of %v", pause)
	}
	cores = 0.5
	now = now.Add(time.Second)
	if pause := b.charge(time.Second, now, now); pause != 3*time.Second {
		t.Errorf("with half a core: a pause of %v", pause)
	}
}

func TestSignaturesRunBeforeNewHandshakes(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newRig()
		r.submit(t.Context(), other, "hello")
		abandoned, cancel := context.WithCancel(t.Context())
		names := []string{"first", "abandoned", "second"}
		for i, ctx := range []context.Context{t.Context(), abandoned, t.Context()} {
			r.jobs.Go(func() { _ = r.run(ctx, ticket{continues: true}, func() { r.ran = append(r.ran, names[i]) }) })
			synctest.Wait()
		}
		cancel()
		synctest.Wait()
		r.finish(t)
		if want := []string{"first", "second", "hello"}; !slices.Equal(r.ran, want) || len(r.continued) != 0 {
			t.Errorf("ran %q, want %q; %d are left", r.ran, want, len(r.continued))
		}
	})
}
