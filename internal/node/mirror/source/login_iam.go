package source

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
)

// AWSCredentials sign a login to Amazon MSK.
type AWSCredentials struct {
	AccessKeyID, SecretAccessKey, SessionToken string
	// Expires is zero for permanent credentials.
	Expires time.Time
}

// AWSProvider returns the credentials for a profile's aws_profile and role_arn, which may be empty. Its errors reach API users.
type AWSProvider func(ctx context.Context, awsProfile, roleARN string) (AWSCredentials, error)

type iamSettings struct {
	AWSProfile string `toml:"aws_profile"`
	RoleARN    string `toml:"role_arn"`
}

var roleARN = regexp.MustCompile(`^arn:[\w-]+:iam::\d+:role/\S+$`)

func (s iamSettings) check() error {
	if s.RoleARN != "" && !roleARN.MatchString(s.RoleARN) {
		return errors.New("sasl.role_arn is not of the form arn:aws:iam::ACCOUNT:role/NAME")
	}
	return nil
}

func (s iamSettings) newMechanism(provide AWSProvider) sasl.Mechanism {
	return aws.ManagedStreamingIAM(newCredentialCache(func(ctx context.Context) (aws.Auth, time.Time, error) {
		if provide == nil {
			return aws.Auth{}, time.Time{}, errors.New("in an embedded node, AWS_MSK_IAM requires the option server.WithAWSCredentials")
		}
		c, err := provide(ctx, s.AWSProfile, s.RoleARN)
		if err != nil { // not wrapped, or a timeout would be taken for the broker's
			return aws.Auth{}, time.Time{}, fmt.Errorf("get AWS credentials: %v", err)
		}
		if c.Expires.IsZero() {
			c.Expires = time.Now().Add(2 * maxReuse)
		}
		return aws.Auth{AccessKey: c.AccessKeyID, SecretKey: c.SecretAccessKey, SessionToken: c.SessionToken, UserAgent: clientID}, c.Expires, nil
	}).get)
}

// UsesIAM reports whether the profile logs in with AWS IAM. Kafka's ACLs do not bind such clients.
func (c *Client) UsesIAM() (bool, error) {
	p, err := c.cfg.permit()
	return err == nil && p.SASL.Mechanism == mechanismIAM, err
}
