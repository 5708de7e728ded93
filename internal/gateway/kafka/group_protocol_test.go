package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestConsumerGroupProtocolIsRefusedWithAnError(t *testing.T) {
	resp := call[*kmsg.ConsumerGroupHeartbeatResponse](start(t).dial(), &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g"})
	wantCode(t, "heartbeat", resp.ErrorCode, kerr.UnsupportedVersion)
	if resp.ErrorMessage == nil || !strings.Contains(*resp.ErrorMessage, "group.protocol=classic") {
		t.Errorf("the response does not name the remedy: %+v", resp)
	}
}
