package clock

import (
	"testing"
	"time"
)

const week = 7 * 24 * time.Hour

var trueStart = time.Unix(1_700_000_000, 0)

func micros(d time.Duration) uint64 { return uint64(d.Microseconds()) }

// trueTime is what a correct clock reads, plus an error.
func (f *fakeSource) trueTime(wrong time.Duration) uint64 {
	return uint64(trueStart.Add(f.mono + wrong).UnixMicro())
}

func (f *fakeSource) step(by time.Duration) {
	f.wall = f.wall.Add(by)
	f.advance(checkEvery)
}

func TestClockThatStartedWrongIsCorrected(t *testing.T) {
	for _, wrong := range []time.Duration{-week, week} {
		src := &fakeSource{wall: trueStart.Add(wrong)}
		n := newSystem(src.read, nil)
		src.step(-wrong)
		if got := n.Now(); got != src.trueTime(0) {
			t.Errorf("after an error of %v: node time %d, want %d", wrong, got, src.trueTime(0))
		}
		if cutoff, most := n.Cutoff(0), src.trueTime(min(0, wrong)+checkEvery); cutoff > most {
			t.Errorf("after an error of %v: cutoff %d, want at most %d", wrong, cutoff, most)
		}
		if delay := n.Status().ExpiryDelay; (delay - max(0, -wrong)).Abs() > checkEvery {
			t.Errorf("after an error of %v: expiry is delayed by %v", wrong, delay)
		}
	}
}

func TestTimestampOfAClockThatWasBehindLivesForItsAge(t *testing.T) {
	src := &fakeSource{wall: trueStart}
	n := newSystem(src.read, nil)
	src.step(-week)
	stamp := n.Now()
	for src.step(week); src.mono < time.Minute; src.step(time.Duration(1-2*(src.mono/checkEvery%2)) * StepLimit) { // far more than maxSteps
		if cutoff := n.Cutoff(micros(time.Hour)); cutoff >= stamp {
			t.Fatalf("after %v the cutoff is %d, and the timestamp %d", src.mono, cutoff, stamp)
		}
	}
	src.advance(time.Hour)
	if cutoff := n.Cutoff(micros(time.Hour)); cutoff < src.trueTime(-time.Hour-2*StepLimit) {
		t.Errorf("an hour later the cutoff still lags: %d", cutoff)
	}
}

func TestPeersOutvoteAClock(t *testing.T) {
	for name, tt := range map[string]struct {
		own      time.Duration
		peers    []time.Duration
		outvoted bool
		want     time.Duration // the error of node time
	}{
		"no peers":            {own: week, want: week},
		"within tolerance":    {own: Tolerance, peers: []time.Duration{0, 0}, want: Tolerance},
		"ahead":               {own: week, peers: []time.Duration{0, 0}, outvoted: true},
		"behind":              {own: -week, peers: []time.Duration{0, 0, week, 0}, outvoted: true},
		"one of two is wrong": {peers: []time.Duration{0, week}},
		"the only peer":       {peers: []time.Duration{week}, outvoted: true},
		"peers disagree":      {peers: []time.Duration{-week, week}, outvoted: true},
	} {
		src := &fakeSource{wall: trueStart}
		n := newSystem(src.read, nil)
		if n.AwaitPeers(); n.Status().Trusted || n.Cutoff(1) != 0 {
			t.Fatal("the clock is trusted before a comparison")
		}
		var peers []Offset
		for _, wrong := range tt.peers {
			peers = append(peers, OffsetOf(src.trueTime(wrong), src.mono))
		}
		n.SetPeers(peers)
		src.step(tt.own)
		s := n.Status()
		if s.Outvoted != tt.outvoted || s.Trusted == tt.outvoted || (n.Cutoff(1) == 0) != tt.outvoted || s.Wall != src.trueTime(tt.own) {
			t.Errorf("%s: %+v, cutoff %d", name, s, n.Cutoff(1))
		}
		if got := n.Now(); got != src.trueTime(tt.want) {
			t.Errorf("%s: node time %d, want %d", name, got, src.trueTime(tt.want))
		}
	}
}
