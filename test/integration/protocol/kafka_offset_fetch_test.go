package server

import (
	"errors"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// After NOT_COORDINATOR, a librdkafka consumer would never ask again.
func TestMisdirectedOffsetFetchDisconnectsLibrdkafka(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.foundWithKafka()
		k := newRawKafka(f, 1)
		right, wrong := k.coordinator(groupKey, "g")(), kafkaAddressOf(1)
		if wrong == right {
			wrong = kafkaAddressOf(2)
		}
		connect := func(address, software string) *kafkaConn {
			c := k.connect(address)
			c.call(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
			return c
		}
		old := &kmsg.OffsetFetchRequest{Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
		current := &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}},
		}}
		for _, req := range []*kmsg.OffsetFetchRequest{old, current} {
			c := connect(wrong, "librdkafka")
			c.send(req)
			if resp, err := c.receive(req); !errors.Is(err, io.EOF) {
				t.Errorf("version %d: got %+v, %v; want a disconnect", req.Version, resp, err)
			}
		}
		code := func(c *kafkaConn, req kmsg.Request) int16 { return c.call(req).(*kmsg.OffsetFetchResponse).ErrorCode }
		k.want("at the coordinator", code(connect(right, "librdkafka"), old), nil)
		k.want("another client", code(connect(wrong, "apache-kafka-java"), old), kerr.NotCoordinator)
		k.want("all offsets", code(connect(wrong, "librdkafka"), &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}), kerr.NotCoordinator)
	})
}
