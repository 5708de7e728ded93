package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"
)

const (
	// defaultAttempts is how often a request is tried unless AWS_MAX_ATTEMPTS says otherwise.
	defaultAttempts = 5
	// maxIdleConns keeps the connections of concurrent downloads open for the next ones.
	maxIdleConns = 128
)

// Options are the time limits of a store. The defaults suit tiered storage, whose readers should learn the cause of a failure soon.
type Options struct {
	// StallTimeout ends an attempt during which no byte has moved for this long; 0 = one minute.
	StallTimeout time.Duration
	// MaxBackoff is the longest pause between two attempts; 0 = 250 ms.
	MaxBackoff time.Duration
}

func (o Options) newClient(ctx context.Context) (*s3.Client, error) {
	stall, maxBackoff := cmp.Or(o.StallTimeout, time.Minute), cmp.Or(o.MaxBackoff, 250*time.Millisecond)
	cfg, err := config.LoadDefaultConfig(ctx, config.WithDefaultRegion("us-east-1"), config.WithLogger(logging.Nop{}),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(stall))) // for credential providers
	if err != nil {
		return nil, fmt.Errorf("load the AWS configuration: %w", err)
	}
	cfg.Credentials = explainedCredentials{cfg.Credentials}
	if os.Getenv("AWS_REQUEST_CHECKSUM_CALCULATION") == "" { // many compatible services reject the SDK's trailing checksums
		cfg.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
	}
	if cfg.RetryMaxAttempts == 0 {
		cfg.RetryMaxAttempts = defaultAttempts
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) {
		o.HTTPClient = httpClient(o.HTTPClient.(*awshttp.BuildableClient).GetTransport(), stall)
		o.Retryer = retry.AddWithMaxBackoffDelay(retryTooManyRequests{o.Retryer}, maxBackoff)
		o.APIOptions = append(o.APIOptions, unsignAcceptEncoding)
		o.UsePathStyle, err = usePathStyle(o.BaseEndpoint)
	})
	return client, err
}

// unsignAcceptEncoding has the header set after the signature. Google Cloud Storage and some proxies rewrite it before they check that.
func unsignAcceptEncoding(stack *middleware.Stack) error {
	setHeader, err := stack.Finalize.Remove("DisableAcceptEncodingGzip")
	if err != nil {
		return err
	}
	return stack.Finalize.Add(setHeader, middleware.After)
}

var errNoCredentials = errors.New("no credentials for S3")

// explainedCredentials adds the remedy to the SDK's error, which names only the last source that it tried.
type explainedCredentials struct{ aws.CredentialsProvider }

func (c explainedCredentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	credentials, err := c.CredentialsProvider.Retrieve(ctx)
	if err != nil {
		err = fmt.Errorf("%w: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or assign a role: %w", errNoCredentials, err)
	}
	return credentials, err
}

// usePathStyle checks a custom endpoint (nil = AWS), and reports whether the bucket's name goes into the path instead of the host name.
func usePathStyle(endpoint *string) (bool, error) {
	if endpoint != nil {
		if u, err := url.Parse(*endpoint); err != nil || u.Host == "" {
			return false, fmt.Errorf("AWS_ENDPOINT_URL %q is not a URL such as https://s3.example.com", *endpoint)
		}
	}
	text := os.Getenv("AWS_S3_FORCE_PATH_STYLE")
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "":
		return endpoint != nil, nil
	case "true", "t", "yes", "on", "1":
		return true, nil
	case "false", "f", "no", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("AWS_S3_FORCE_PATH_STYLE must be true or false, not %q", text)
}

// httpClient adds the stall timeout to the SDK's transport, which has the CA bundle and the proxy. It follows no redirect: the answer
// of another URL says nothing about an object.
func httpClient(transport *http.Transport, stall time.Duration) *http.Client {
	// With HTTP/2, downloads would share one connection with each other and with uploads.
	transport.Protocols, transport.TLSNextProto, transport.TLSClientConfig.NextProtos = new(http.Protocols), nil, nil
	transport.Protocols.SetHTTP1(true)
	transport.MaxIdleConns, transport.MaxIdleConnsPerHost = maxIdleConns, maxIdleConns
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &stallConn{conn, stall}, nil
	}
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// stallConn fails when no byte moves in either direction for a while. The SDK's read timeout would also end a slow upload.
type stallConn struct {
	net.Conn

	limit time.Duration
}

func (c *stallConn) Read(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.limit)) // fails only if Read does
	return c.Conn.Read(b)
}

func (c *stallConn) Write(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.limit)) // fails only if Write does
	return c.Conn.Write(b)
}

// retryTooManyRequests also retries status 429, with which compatible services throttle; AWS uses 503.
type retryTooManyRequests struct{ aws.Retryer }

func (r retryTooManyRequests) IsErrorRetryable(err error) bool {
	throttled := retry.RetryableHTTPStatusCode{Codes: map[int]struct{}{http.StatusTooManyRequests: {}}}
	return throttled.IsErrorRetryable(err).Bool() || r.Retryer.IsErrorRetryable(err)
}
