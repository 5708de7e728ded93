package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestConfigOfAConsumerGroupIsRefusedWithTheRemedy(t *testing.T) {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: new("50000")}},
	}}}
	result := call[*kmsg.IncrementalAlterConfigsResponse](start(t).dial(), req).Resources[0]
	if wantCode(t, "set", result.ErrorCode, kerr.InvalidConfig); !strings.Contains(*result.ErrorMessage, "group.protocol=classic") {
		t.Errorf("the message is %q", *result.ErrorMessage)
	}
}
