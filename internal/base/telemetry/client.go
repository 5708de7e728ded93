package telemetry

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/base/httpclient"
)

const (
	// defaultTimeout bounds one request.
	defaultTimeout = 10 * time.Second
	// maxBackoff is the longest pause between two attempts, unless the collector asks for more.
	maxBackoff = 30 * time.Second
	// maxRetryTime is how long a batch of log lines is retried before it is dropped.
	maxRetryTime = 5 * time.Minute
	// maxResponse bounds what is read of a response, and maxReason what is logged of it.
	maxResponse, maxReason = 64 << 10, 500
)

// client is the OTLP/HTTP transport. Its errors never contain the URL, which may hold credentials.
type client struct {
	http *http.Client
	gzip bool
}

func newClient(cfg Config) *client {
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: cfg.TLS, ForceAttemptHTTP2: true, IdleConnTimeout: 90 * time.Second,
		DialContext: dial.Context,
	}
	c := &client{gzip: cfg.Gzip, http: httpclient.New(transport, httpclient.AnyURL)}
	c.http.Timeout = cmp.Or(cfg.Timeout, defaultTimeout)
	return c
}

// transientError is a failure after which OTLP allows the request to be repeated.
type transientError struct {
	error
	retryAfter time.Duration // as the collector asked; 0 = it did not
}

// retryDelay is the pause before the next attempt: the backoff with jitter, or what the collector asked for.
func (e *transientError) retryDelay(backoff time.Duration) time.Duration {
	return max(e.retryAfter, backoff/2+rand.N(backoff/2))
}

// rejectedError is a partial success: the collector accepted the request, but not all of its items.
type rejectedError struct {
	items  int64
	reason string
}

func (e *rejectedError) Error() string {
	return fmt.Sprintf("%d items rejected: %.*s", e.items, maxReason, e.reason)
}

// post makes one attempt to deliver a request.
func (c *client) post(ctx context.Context, endpoint string, headers map[string]string, request any) error {
	body, err := c.encode(request)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, bytes.NewReader(body))
	if err != nil {
		return errors.New("the endpoint is not a valid URL")
	}
	for name, v := range headers {
		req.Header.Set(name, v)
	}
	req.Header.Set("Content-Type", "application/json")
	if c.gzip {
		req.Header.Set("Content-Encoding", "gzip")
	}
	res, err := c.http.Do(req)
	if err != nil {
		if withURL := (*url.Error)(nil); errors.As(err, &withURL) {
			err = withURL.Err
		}
		return &transientError{error: err}
	}
	defer res.Body.Close()
	return checkResponse(res)
}

func (c *client) encode(request any) ([]byte, error) {
	plain, err := json.Marshal(request)
	if err != nil || !c.gzip {
		return plain, err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return packed.Bytes(), err
}

// checkResponse classifies a response as the OTLP specification does: only 429, 502, 503 and 504 may be retried.
func checkResponse(res *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxResponse)) // the status decides
	if res.StatusCode/100 == 2 {
		return checkPartialSuccess(body)
	}
	err := fmt.Errorf("%s: %.*s", res.Status, maxReason, body)
	switch res.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return &transientError{err, parseRetryAfter(res.Header.Get("Retry-After"))}
	}
	return err
}

func checkPartialSuccess(body []byte) error {
	var response struct {
		PartialSuccess struct {
			RejectedLogRecords, RejectedDataPoints json.Number
			ErrorMessage                           string
		}
	}
	_ = json.Unmarshal(body, &response) // any other body means full success
	p := response.PartialSuccess
	if n, _ := cmp.Or(p.RejectedLogRecords, p.RejectedDataPoints).Int64(); n > 0 {
		return &rejectedError{n, p.ErrorMessage}
	}
	return nil
}

// parseRetryAfter reads seconds or an HTTP date. The result is at most maxRetryTime.
func parseRetryAfter(text string) time.Duration {
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, maxRetryTime)
	}
	if at, err := http.ParseTime(text); err == nil {
		return min(time.Until(at), maxRetryTime)
	}
	return 0
}
