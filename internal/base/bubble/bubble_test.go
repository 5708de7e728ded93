package bubble

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestActive(t *testing.T) {
	if Active() {
		t.Error("active outside a bubble")
	}
	virtualtime.Test(t, func(t *testing.T) {
		for range 2 {
			if !Active() {
				t.Errorf("not active in a bubble at %v", time.Now())
			}
			time.Sleep(30 * 365 * 24 * time.Hour)
		}
	})
}
