package tcp

import (
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// A writer that outlives its connection keeps the gateway from closing.
func TestWriterEndsWhenTheConnectionClosesDuringAnotherWrite(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		o := &outbox{c: &conn{g: &Gateway{}}, wake: make(chan struct{}, 1)}
		o.mu.Lock()
		o.rouse(true)
		o.writing = true // as in direct
		o.mu.Unlock()

		o.close()
		synctest.Wait() // the writer has used up the signal
		o.mu.Lock()
		o.done(nil)
		o.mu.Unlock()
		synctest.Wait()
		if o.running {
			t.Error("the writer is still waiting")
			o.signal()
		}
	})
}
