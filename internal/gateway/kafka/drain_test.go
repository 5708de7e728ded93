package kafka

import (
	"net"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/socket"
)

// recordedWrites is a connection that notes the size of each write.
type recordedWrites struct {
	net.Conn
	sizes []int
}

func (r *recordedWrites) Write(p []byte) (int, error) {
	r.sizes = append(r.sizes, len(p))
	return len(p), nil
}

func TestFinishedProducesShareAWriteAndWaitForNoLaterRequest(t *testing.T) {
	pipe, peer := net.Pipe()
	defer pipe.Close()
	defer peer.Close()
	nc, accounts := &recordedWrites{Conn: pipe}, memory.New(memory.Unlimited, 1, 1)
	c := &conn{g: new(Gateway), nc: nc, out: socket.NewWriter(nc), ctx: t.Context()}
	c.requests.account, c.records.account = &accounts[memory.Requests], &accounts[memory.Polls]
	response := &kmsg.ProduceResponse{Version: 9}
	size := len(appendResponse(nil, 0, response))
	queue := make(chan exchange, 4)
	for range 3 {
		queue <- exchange{produce: new(produceCall), finish: completed(response, nil)}
	}
	queue <- exchange{produce: &produceCall{inFlight: 1}, finish: func() (kmsg.Response, error) {
		if !slices.Equal(nc.sizes, []int{3 * size}) {
			t.Errorf("before the wait, responses of %d bytes were written as %v", size, nc.sizes)
		}
		return response, nil
	}}
	close(queue)
	c.drain(queue)
	if !slices.Equal(nc.sizes, []int{3 * size, size}) {
		t.Errorf("responses of %d bytes were written as %v", size, nc.sizes)
	}
}
