// Package registryclient is a client of a registry with Confluent's REST API, and decodes Avro, Protobuf and JSON Schema data to JSON.
//
// Schemas and data are untrusted. Responses, references, the cache, and the size and depth of a decoded value all have limits. The Go
// client must not import this package, because its libraries are large.
package registryclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/base/httpclient"
	"github.com/whippetmq/whippet/internal/config"
)

// maxResponse limits a response, of which the list of subjects is the largest.
const maxResponse = 16 << 20

var errResponseTooLarge = fmt.Errorf("the response of the schema registry exceeds %d MiB", maxResponse>>20)

// MaxRequests is the number of requests that a client sends to one host at a time.
const MaxRequests = 8

// Client caches the schemas that it reads. It is safe for concurrent use.
type Client struct {
	// TokenSource, if set before the first request, supplies the bearer token of each.
	TokenSource func(context.Context) (string, error)

	cfg     config.SchemaRegistry
	urls    []*url.URL // alternatives
	http    *http.Client
	current atomic.Uint32 // counts the failovers between the URLs
	cache   cache
	// decodingLarge is held while large data is decoded, which can take a hundred times its size in memory.
	decodingLarge sync.Mutex
}

// New returns a client. It does not connect. Its error is a [config.Problem].
func New(cfg config.SchemaRegistry) (*Client, error) {
	urls, secure, err := cfg.Load()
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dial.Context, TLSClientConfig: secure, IdleConnTimeout: time.Minute,
		MaxConnsPerHost: MaxRequests, MaxIdleConnsPerHost: MaxRequests,
	}
	return &Client{cfg: cfg, urls: urls, http: httpclient.New(transport, httpclient.AnyURL)}, nil
}

// NewWithDialer is [New] for a caller that opens the connections itself, including their TLS.
func NewWithDialer(cfg config.SchemaRegistry, open func(context.Context, string, string) (net.Conn, error)) (*Client, error) {
	r, err := New(cfg)
	if err == nil {
		transport := r.http.Transport.(*http.Transport)
		transport.Proxy, transport.DialContext, transport.DialTLSContext = nil, open, open
	}
	return r, err
}

// Close closes the idle connections.
func (r *Client) Close() { r.http.CloseIdleConnections() }

// Version is a version of a subject.
type Version struct {
	Subject    string         `json:"subject,omitempty"`
	Version    int            `json:"version,omitempty"`
	ID         int32          `json:"id,omitempty"`
	GUID       string         `json:"guid,omitempty"`
	Type       string         `json:"schemaType"` // AVRO, PROTOBUF or JSON
	Schema     string         `json:"schema"`
	References []Reference    `json:"references,omitempty"`
	Metadata   map[string]any `json:"metadata,omitzero"`
	RuleSet    map[string]any `json:"ruleSet,omitzero"`
	Deleted    bool           `json:"deleted,omitempty"` // soft-deleted
}

// Reference is a schema that another one imports under a name.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// Latest selects the newest version of a subject.
const Latest = -1

const typeAvro = "AVRO" // the default

// ErrNotFound matches the errors for a schema, subject or version that does not exist.
var ErrNotFound = errors.New("not found in the schema registry")

// ErrCredentials is the error for status 401.
var ErrCredentials = errors.New("the schema registry requires other credentials (status 401)")

// Refusal is the registry's response to a request that it will not carry out.
type Refusal struct {
	Status  int    `json:"-"`
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *Refusal) Error() string {
	if e.Is(ErrNotFound) {
		return ErrNotFound.Error()
	}
	return "the schema registry refused the request: " + e.describe()
}

// Is matches [ErrNotFound].
func (e *Refusal) Is(target error) bool {
	return target == ErrNotFound && e.Status == http.StatusNotFound
}

func (e *Refusal) describe() string { return fmt.Sprintf("%.200s (status %d)", e.Message, e.Status) }

// unavailableError is a failure that requests for other schemas would have too.
type unavailableError struct{ error }

func (e unavailableError) Unwrap() error { return e.error }

// Subjects returns the sorted names of all subjects.
func (r *Client) Subjects(ctx context.Context) ([]string, error) {
	subjects := []string{}
	err := r.get(ctx, "/subjects", &subjects)
	slices.Sort(subjects)
	return subjects, err
}

// Versions returns the sorted version numbers of a subject.
func (r *Client) Versions(ctx context.Context, subject string) ([]int, error) {
	versions := []int{}
	err := r.get(ctx, versionsPath(subject), &versions)
	slices.Sort(versions)
	return versions, err
}

// Version returns a version of a subject, or the [Latest].
func (r *Client) Version(ctx context.Context, subject string, version int) (*Version, error) {
	return r.getVersion(ctx, versionPath(subject, version))
}

func escapeSubject(subject string) string {
	if subject == "." || subject == ".." {
		return strings.Repeat("%2E", len(subject))
	}
	return url.PathEscape(subject)
}

func subjectPath(subject string) string { return "/subjects/" + escapeSubject(subject) }

func versionsPath(subject string) string { return subjectPath(subject) + "/versions" }

func versionPath(subject string, version int) string {
	if version == Latest {
		return versionsPath(subject) + "/latest"
	}
	return versionsPath(subject) + "/" + strconv.Itoa(version)
}

func (r *Client) getVersion(ctx context.Context, path string) (*Version, error) {
	v := new(Version)
	if err := r.get(ctx, path, v); err != nil {
		return nil, err
	}
	v.Type = cmp.Or(v.Type, typeAvro)
	return v, nil
}

func (r *Client) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, r.cfg.Timeout, fmt.Errorf("no response within %v", r.cfg.Timeout))
}

func (r *Client) get(ctx context.Context, path string, into any) error {
	return r.send(ctx, http.MethodGet, path, nil, into)
}

// send tries the URLs until one is available, starting with the last that was. The request must therefore be safe to repeat.
func (r *Client) send(ctx context.Context, method, path string, document, into any) (err error) {
	var content []byte
	if document != nil {
		if content, err = json.Marshal(document); err != nil {
			return err
		}
	}
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	for range r.urls {
		current := r.current.Load()
		err = r.sendTo(ctx, r.urls[current%uint32(len(r.urls))], method, path, content, into)
		if _, unavailable := errors.AsType[unavailableError](err); !unavailable {
			break
		}
		if r.current.CompareAndSwap(current, current+1); ctx.Err() != nil {
			break
		}
	}
	return err
}

// sendTo makes one request. Its errors reach the users of the HTTP API, so they never contain the URL with its credentials.
func (r *Client) sendTo(ctx context.Context, base *url.URL, method, path string, content []byte, into any) error {
	unavailable := func(err error) error {
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err
		}
		return unavailableError{fmt.Errorf("the schema registry is unavailable: %w", cmp.Or(context.Cause(ctx), err))}
	}
	request, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(base.String(), "/")+path, bytes.NewReader(content))
	if err != nil {
		return unavailable(err)
	}
	request.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if content != nil {
		request.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	}
	token := r.cfg.Token
	if r.TokenSource != nil {
		token, err = r.TokenSource(ctx)
		if err != nil {
			return unavailable(err)
		}
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	} else if r.cfg.Username != "" {
		request.SetBasicAuth(r.cfg.Username, r.cfg.Password)
	}
	response, err := r.http.Do(request)
	if err != nil {
		return unavailable(err)
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse+1))
	redirect, _ := response.Location() // nil without one
	switch status := response.StatusCode; {
	case err != nil:
		return unavailable(err)
	case status/100 == 3 && redirect != nil:
		return fmt.Errorf("the schema registry redirects to %s://%s: use that URL", redirect.Scheme, redirect.Host)
	case status == http.StatusUnauthorized:
		return unavailableError{ErrCredentials}
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests:
		return unavailable(errors.New(parseRefusal(status, body).describe()))
	case status != http.StatusOK:
		return parseRefusal(status, body)
	case len(body) > maxResponse:
		return errResponseTooLarge
	}
	if err := json.Unmarshal(body, into); err != nil {
		return unavailable(fmt.Errorf("its response is not that of a schema registry: %w", err))
	}
	return nil
}

func parseRefusal(status int, body []byte) *Refusal {
	e := &Refusal{Status: status}
	_ = json.Unmarshal(body, e)                                                    // a proxy may have sent anything
	e.Message = fmt.Sprintf("%.4000s", cmp.Or(e.Message, http.StatusText(status))) // the cache keeps errors
	return e
}
