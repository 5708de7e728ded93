package units

import "testing"

func TestDurationInDays(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"0s", "1day 2h", "90days", "365days", "400days 12h", "1month", "2years 3months"} {
		us, err := ParseDuration(text)
		if got := DurationInDays(us); err != nil || got != text {
			t.Errorf("%s is written as %s (%v)", text, got, err)
		}
	}
}
