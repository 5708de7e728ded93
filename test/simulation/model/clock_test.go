package model

import (
	"testing"
	"time"
)

func TestOnlyACommitStampedLongAgoMayExpire(t *testing.T) {
	const week = 7 * 24 * time.Hour
	for name, tt := range map[string]struct {
		skew, sinceCorrection time.Duration
		guaranteed, want      bool
	}{
		"a week behind":         {skew: -week, want: true},
		"an hour behind":        {skew: -time.Hour},
		"stepped forward":       {skew: week},
		"after the correction":  {skew: -week, sinceCorrection: clockRecovery},
		"within the guarantees": {skew: -week, guaranteed: true},
	} {
		s := newScript(KeepAll)
		s.guaranteed = tt.guaranteed
		s.ClockWrong(tt.skew)()
		s.clock += tt.sinceCorrection
		if got := s.ClockMayHaveExpired(Span{s.now(), s.now()}); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
