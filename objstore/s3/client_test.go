package s3

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
)

func TestUsePathStyle(t *testing.T) {
	custom := aws.String("https://s3.example.com")
	for _, c := range []struct {
		endpoint *string
		force    string
		want     bool
	}{{nil, "", false}, {custom, "", true}, {custom, "false", false}, {nil, "true", true}, {nil, "Yes", true}, {custom, "off", false}} {
		t.Setenv("AWS_S3_FORCE_PATH_STYLE", c.force)
		if got, err := usePathStyle(c.endpoint); err != nil || got != c.want {
			t.Errorf("endpoint %q, forced %q: %v, %v", aws.ToString(c.endpoint), c.force, got, err)
		}
	}
}
