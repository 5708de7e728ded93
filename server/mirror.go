package server

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
)

// AWSCredentials sign a mirror's login to Amazon MSK. The fields are AccessKeyID, SecretAccessKey, SessionToken, and the time Expires,
// which is zero for permanent credentials.
type AWSCredentials = source.AWSCredentials

// WithAWSCredentials lets mirrors log in with AWS_MSK_IAM. provide gets a profile's aws_profile and role_arn, which may be empty, and may
// be called concurrently. The node caches its results, and shows its errors in a mirror's status.
func WithAWSCredentials(provide func(ctx context.Context, awsProfile, roleARN string) (AWSCredentials, error)) Option {
	return func(o *options) { o.aws = provide }
}
