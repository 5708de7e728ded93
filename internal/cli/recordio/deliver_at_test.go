package recordio

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestParseDeliverAt(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) { // which begins at 2000-01-01T00:00:00Z
		now := time.Now().In(time.FixedZone("", 3600))
		for text, want := range map[string]string{
			"30m": "2000-01-01T00:30:00Z", "30d": "2000-01-31T00:00:00Z", "0": "2000-01-01T00:00:00Z",
			"2000-01-02 08:00": "2000-01-02T07:00:00Z", "2000-01-02T08:00:00.5-02:00": "2000-01-02T10:00:00.5Z",
			"": "neither", "30": "neither", "1700000000": "neither", "-5m": "neither", "10m ago": "neither", "08:00": "neither",
			"401d": "more than 400 days", "2001-03-01": "more than 400 days",
		} {
			due, err := ParseDeliverAt(text, now)
			got := fmt.Sprint(err)
			if err == nil {
				got = string(DeliverAtHeader(due()).Value)
			}
			if !strings.Contains(got, want) {
				t.Errorf("%q: got %s, want %s", text, got, want)
			}
		}
		due, _ := ParseDeliverAt("1m", now)
		time.Sleep(time.Hour)
		if got := time.Until(due()); got != time.Minute {
			t.Errorf("a later record is due in %v", got)
		}
	})
}
