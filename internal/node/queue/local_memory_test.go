package queue

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestOwnerTakesHalfOfTheFreeMemory(t *testing.T) {
	queueTest(t, func(k *queueRig) {
		const free = 512 << 10
		k.configure(wire.QueueOrderByKey, "true")
		for key := range 100 {
			k.sendKeys(strings.Repeat(string(rune(key)), 60))
		}
		k.account().Add(k.account().Size - free)
		k.acquire(Acquire{Count: 1000})
		if left := k.account().Size - k.account().Used(); left < free/3 || !strings.Contains(k.status().Problem, "owner") {
			k.T.Errorf("%d bytes are left: %+v", left, k.status())
		}
		foreign, small := &Local{s: k.s, owner: metadata.Actor{User: 7}}, &Local{s: k.s, owner: k.queue().owner}
		foreign.charge(smallQueueBytes + 1)
		if !foreign.mayGrow() || !small.mayGrow() {
			k.T.Error("another queue is limited")
		}
		foreign.charge(0)
		k.account().Give(k.account().Size - free)
	})
}

func TestHotKeyDoesNotStopItsPartition(t *testing.T) {
	queueTest(t, func(k *queueRig) {
		k.configure(wire.QueueOrderByKey, "true")
		for range 40 {
			k.sendKeys(strings.Repeat("a", 1000))
		}
		k.sendKeys("b")
		got := k.expect(9, "0")
		k.expect(9, "40000")
		for offset := range uint64(150) {
			k.ack(got, offset, wire.AckAccept, 0)
			got = k.expect(9, fmt.Sprint(offset+1))
		}
	})
}
