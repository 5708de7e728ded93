// Package awslogin finds the credentials with which a mirror logs in to Amazon MSK. Only the command line imports it, so that programs
// that embed a node need not compile the AWS SDK.
package awslogin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
)

// sessionName replaces the SDK's default, which differs for each request. The name is part of the principal, and a broker closes a
// connection that logs in again as another one.
const sessionName = "whippet-mirror"

// Credentials is a [source.AWSProvider] that uses the SDK's default chain. It caches nothing, and so sees rotated files.
func Credentials(ctx context.Context, awsProfile, roleARN string) (source.AWSCredentials, error) {
	nameSession := func(o *stscreds.AssumeRoleOptions) { o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName) }
	client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.DialContext, t.DisableKeepAlives = dial.Context, true
	})
	cfg, err := config.LoadDefaultConfig(ctx, config.WithSharedConfigProfile(awsProfile), config.WithDefaultRegion("us-east-1"),
		config.WithLogger(logging.Nop{}), config.WithHTTPClient(client), config.WithAssumeRoleCredentialOptions(nameSession),
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName)
		}))
	if err != nil {
		return source.AWSCredentials{}, explain(err)
	}
	provider := cfg.Credentials
	if roleARN != "" {
		provider = stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), roleARN, nameSession)
	}
	c, err := provider.Retrieve(ctx)
	if err != nil {
		return source.AWSCredentials{}, explain(err)
	}
	found := source.AWSCredentials{AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey, SessionToken: c.SessionToken}
	if c.CanExpire {
		found.Expires = c.Expires
	}
	return found, nil
}

// explain omits what may quote a secret: a value of the profile, the output of a process, and a service's message.
func explain(err error) error {
	if _, ok := errors.AsType[config.SharedConfigProfileNotExistError](err); ok {
		return errors.New("the node's AWS configuration lacks the profile that sasl.aws_profile or AWS_PROFILE names")
	}
	if _, ok := errors.AsType[*processcreds.ProviderError](err); ok {
		return errors.New("the credential_process has failed, or has printed no valid credentials")
	}
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		return fmt.Errorf("AWS answered %.64q: check the node's credentials, the role and its trust policy", refusal.ErrorCode())
	}
	return fmt.Errorf("give the node a role, or set sasl.aws_profile, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: %w", err)
}
