package mirror

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type withoutAuthorizer struct{}

func (withoutAuthorizer) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &kmsg.DescribeACLsResponse{ErrorCode: kerr.SecurityDisabled.Code}, nil
}

func TestDenyingWritesWithoutAnAuthorizerNamesTheRemedy(t *testing.T) {
	if _, err := topicsToDeny(t.Context(), withoutAuthorizer{}, []string{"t"}); err == nil || !strings.Contains(err.Error(), "omit") {
		t.Errorf("got %v", err)
	}
}
