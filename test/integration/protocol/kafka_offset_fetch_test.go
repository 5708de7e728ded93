package protocol

import (
	"errors"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// After NOT_COORDINATOR, a librdkafka consumer would never ask again.
func TestMisdirectedOffsetFetchDisconnectsLibrdkafka(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.FoundWithKafka()
		k := fleet.NewRawKafka(f, 1)
		right, wrong := k.Coordinator(fleet.GroupKey, "g")(), fleet.KafkaAddressOf(1)
		if wrong == right {
			wrong = fleet.KafkaAddressOf(2)
		}
		connect := func(address, software string) *fleet.KafkaConn {
			c := k.Connect(address)
			c.Call(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
			return c
		}
		old := &kmsg.OffsetFetchRequest{Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
		current := &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}},
		}}
		for _, req := range []*kmsg.OffsetFetchRequest{old, current} {
			c := connect(wrong, "librdkafka")
			c.Send(req)
			if resp, err := c.Receive(req); !errors.Is(err, io.EOF) {
				t.Errorf("version %d: got %+v, %v; want a disconnect", req.Version, resp, err)
			}
		}
		code := func(c *fleet.KafkaConn, req kmsg.Request) int16 {
			return c.Call(req).(*kmsg.OffsetFetchResponse).ErrorCode
		}
		k.Want("at the coordinator", code(connect(right, "librdkafka"), old), nil)
		k.Want("another client", code(connect(wrong, "apache-kafka-java"), old), kerr.NotCoordinator)
		k.Want("all offsets", code(connect(wrong, "librdkafka"), &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}), kerr.NotCoordinator)
	})
}
