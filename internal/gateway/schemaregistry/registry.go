// Package schemaregistry reads schemas from a registry with Confluent's REST API, and decodes Avro, Protobuf and JSON Schema data to JSON.
//
// Schemas and data are untrusted. Responses, references, the cache, and the size and depth of a decoded value all have limits. The Go
// client must not import this package, because its libraries are large.
package schemaregistry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/config"
)

// maxResponse limits a response, of which the list of subjects is the largest.
const maxResponse = 16 << 20

// Registry is a client with a cache. It is safe for concurrent use.
type Registry struct {
	cfg     config.SchemaRegistry
	urls    []*url.URL // alternatives
	http    http.Client
	current atomic.Uint32 // counts the failovers between the URLs
	cache   cache
	// decodingLarge is held while large data is decoded, which can take a hundred times its size in memory.
	decodingLarge sync.Mutex
}

// New returns a client. It does not connect. Its error is a [config.Problem].
func New(cfg config.SchemaRegistry) (*Registry, error) {
	urls, secure, err := cfg.Load()
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dial.Context, TLSClientConfig: secure, MaxConnsPerHost: 8, IdleConnTimeout: time.Minute,
	}
	return &Registry{cfg: cfg, urls: urls, http: http.Client{Transport: transport}}, nil
}

// Close closes the idle connections.
func (r *Registry) Close() { r.http.CloseIdleConnections() }

// Version is a version of a subject.
type Version struct {
	Subject    string      `json:"subject"`
	Version    int         `json:"version"`
	ID         int32       `json:"id"`
	Type       string      `json:"schemaType"` // AVRO, PROTOBUF or JSON
	Schema     string      `json:"schema"`
	References []Reference `json:"references"`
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

// unavailableError is a failure that requests for other schemas would have too.
type unavailableError struct{ error }

// Subjects returns the sorted names of all subjects.
func (r *Registry) Subjects(ctx context.Context) ([]string, error) {
	subjects := []string{}
	err := r.get(ctx, "/subjects", &subjects)
	slices.Sort(subjects)
	return subjects, err
}

// Versions returns the sorted version numbers of a subject.
func (r *Registry) Versions(ctx context.Context, subject string) ([]int, error) {
	versions := []int{}
	err := r.get(ctx, versionsPath(subject), &versions)
	slices.Sort(versions)
	return versions, err
}

// Version returns a version of a subject, or the [Latest].
func (r *Registry) Version(ctx context.Context, subject string, version int) (*Version, error) {
	return r.getVersion(ctx, versionPath(subject, version))
}

func versionsPath(subject string) string {
	escaped := url.PathEscape(subject)
	if subject == "." || subject == ".." {
		escaped = strings.Repeat("%2E", len(subject))
	}
	return "/subjects/" + escaped + "/versions"
}

func versionPath(subject string, version int) string {
	if version == Latest {
		return versionsPath(subject) + "/latest"
	}
	return versionsPath(subject) + "/" + strconv.Itoa(version)
}

func (r *Registry) getVersion(ctx context.Context, path string) (*Version, error) {
	v := new(Version)
	if err := r.get(ctx, path, v); err != nil {
		return nil, err
	}
	v.Type = cmp.Or(v.Type, typeAvro)
	return v, nil
}

func (r *Registry) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, r.cfg.Timeout, fmt.Errorf("no response within %v", r.cfg.Timeout))
}

// get tries the URLs until one is available, starting with the last that was.
func (r *Registry) get(ctx context.Context, path string, into any) (err error) {
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	for range r.urls {
		current := r.current.Load()
		err = r.getFrom(ctx, r.urls[current%uint32(len(r.urls))], path, into)
		if _, unavailable := errors.AsType[unavailableError](err); !unavailable {
			break
		}
		if r.current.CompareAndSwap(current, current+1); ctx.Err() != nil {
			break
		}
	}
	return err
}

// getFrom makes one request. Its errors reach the users of the HTTP API, so they never contain the URL with its credentials.
func (r *Registry) getFrom(ctx context.Context, base *url.URL, path string, into any) error {
	unavailable := func(err error) error {
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err
		}
		return unavailableError{fmt.Errorf("the schema registry is unavailable: %w", cmp.Or(context.Cause(ctx), err))}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(base.String(), "/")+path, nil)
	if err != nil {
		return unavailable(err)
	}
	request.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if r.cfg.Token != "" {
		request.Header.Set("Authorization", "Bearer "+r.cfg.Token)
	} else if r.cfg.Username != "" {
		request.SetBasicAuth(r.cfg.Username, r.cfg.Password)
	}
	response, err := r.http.Do(request)
	if err != nil {
		return unavailable(err)
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse+1))
	switch status := response.StatusCode; {
	case err != nil:
		return unavailable(err)
	case status == http.StatusNotFound:
		return ErrNotFound
	case status == http.StatusUnauthorized:
		return unavailableError{errors.New("the schema registry requires other credentials (status 401)")}
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests:
		return unavailable(errors.New(describe(status, body)))
	case status != http.StatusOK:
		return fmt.Errorf("the schema registry refused the request: %s", describe(status, body))
	case len(body) > maxResponse:
		return fmt.Errorf("the response of the schema registry exceeds %d MiB", maxResponse>>20)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return unavailable(fmt.Errorf("its response is not that of a schema registry: %w", err))
	}
	return nil
}

// describe returns a status with the message of an error response.
func describe(status int, body []byte) string {
	var problem struct{ Message string }
	if json.Unmarshal(body, &problem) != nil || problem.Message == "" {
		problem.Message = http.StatusText(status)
	}
	return fmt.Sprintf("%.200s (status %d)", problem.Message, status)
}
