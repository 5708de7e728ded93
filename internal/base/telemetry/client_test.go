package telemetry

import (
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// attempt is a request that the fake collector got.
type attempt struct {
	at   time.Duration
	body string
}

// exportTwoBatches logs "first", and later "second", in virtual time. The collector accepts the second batch. It returns the attempts for
// the first batch and the exporter's own log.
func exportTwoBatches(t *testing.T, endpoint string, answerFirst func(http.ResponseWriter) error) (first []attempt, local string) {
	t.Helper()
	virtualtime.Test(t, func(t *testing.T) {
		var own bytes.Buffer
		var mu sync.Mutex
		began, second := time.Now(), make(chan struct{})
		e := New(Config{Logs: endpoint}, slog.NewTextHandler(&own, nil))
		e.client.http.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			mu.Lock()
			defer mu.Unlock()
			w := httptest.NewRecorder()
			if r.Body == nil { // a redirected GET
				return w.Result(), nil
			}
			body, _ := io.ReadAll(r.Body)
			if bytes.Contains(body, []byte("second")) {
				close(second)
				return w.Result(), nil
			}
			first = append(first, attempt{time.Since(began), string(body)})
			if err := answerFirst(w); err != nil {
				return nil, err
			}
			return w.Result(), nil
		})
		log := slog.New(e.Handler(slog.NewTextHandler(io.Discard, nil), nil))
		log.Info("first")
		time.Sleep(2 * pause)
		log.Info("second")
		select {
		case <-second:
		case <-time.After(time.Hour):
			t.Error("the first batch blocks the second")
		}
		e.Close()
		local = own.String()
	})
	return first, local
}

func status(code int, header ...string) func(http.ResponseWriter) error {
	return func(w http.ResponseWriter) error {
		if len(header) > 0 {
			w.Header().Set(header[0], header[1])
		}
		w.WriteHeader(code)
		return nil
	}
}

func TestRetries(t *testing.T) {
	for name, tt := range map[string]struct {
		answer  func(http.ResponseWriter) error
		retried bool
		logged  string
	}{
		"400": {status(400), false, "400"}, "401": {status(401), false, "401"},
		"413": {status(413), false, "413"}, "500": {status(500), false, "500"},
		"429": {status(429), true, "429"}, "502": {status(502), true, "502"},
		"503": {status(503), true, "503"}, "504": {status(504), true, "504"},
		"network error": {func(http.ResponseWriter) error { return errors.New("refused") }, true, "refused"},
		"redirect":      {status(302, "Location", "/login"), false, "302"},
		"partial success": {func(w http.ResponseWriter) error {
			_, err := io.WriteString(w, `{"partialSuccess":{"rejectedLogRecords":"1","errorMessage":"too old"}}`)
			return err
		}, false, "too old"},
	} {
		t.Run(name, func(t *testing.T) {
			attempts, local := exportTwoBatches(t, "http://127.0.0.1/v1/logs", tt.answer)
			if (len(attempts) > 1) != tt.retried {
				t.Errorf("%d attempts, want retried = %v", len(attempts), tt.retried)
			}
			if !strings.Contains(local, tt.logged) || !strings.Contains(local, "dropped_lines=1") {
				t.Errorf("the log lacks the cause or the loss:\n%s", local)
			}
		})
	}
}

func TestRetryAfter(t *testing.T) {
	// Virtual time starts at 2000-01-01, and the first attempt is made a second later.
	for _, after := range []string{"120", "Sat, 01 Jan 2000 00:02:01 GMT"} {
		attempts, _ := exportTwoBatches(t, "http://127.0.0.1/v1/logs", status(429, "Retry-After", after))
		if len(attempts) < 2 || attempts[1].at-attempts[0].at != 2*time.Minute || attempts[1].body != attempts[0].body {
			t.Errorf("Retry-After %s: %v", after, attempts)
		}
	}
}

func TestCredentialsAreNotLogged(t *testing.T) {
	for _, endpoint := range []string{"http://user:S3CRET@127.0.0.1/v1/logs", "http://S3CRET@127.0.0.1/", "http://127.0.0.1/?key=S3CRET"} {
		_, local := exportTwoBatches(t, endpoint, func(http.ResponseWriter) error { return errors.New("refused") })
		if strings.Contains(local, "S3CRET") || strings.Count(local, "127.0.0.1") != 2 {
			t.Errorf("%s:\n%s", endpoint, local)
		}
	}
}

func TestRedactURL(t *testing.T) {
	for url, want := range map[string]string{
		"":                            "",
		"https://h:4318/v1/logs":      "https://h:4318/v1/logs",
		"https://u:p@h/v1/logs?key=k": "https://xxxxx@h/v1/logs?xxxxx",
		"http://u:p/a#s@s@h/":         "http://xxxxx@h/",
		"http://u:p?q@h/":             "http://xxxxx",
		"u:p@h":                       "xxxxx@h",
	} {
		if got := RedactURL(url); got != want {
			t.Errorf("%q: got %q, want %q", url, got, want)
		}
	}
}

func TestRequestOptions(t *testing.T) {
	requests := make(chan string, 1)
	s := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body []byte
		if unpacked, err := gzip.NewReader(r.Body); err == nil {
			body, _ = io.ReadAll(unpacked)
		}
		user, password, _ := r.BasicAuth()
		requests <- strings.Join([]string{user, password, r.Header.Get("X-Api-Key"), r.Header.Get("Content-Encoding"), string(body)}, " ")
	}))
	defer s.Close()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	e := New(Config{
		Logs: strings.Replace(s.URL, "://", "://user:pw@", 1), LogsHeaders: map[string]string{"x-api-key": "abc"}, Gzip: true,
		TLS: &tls.Config{RootCAs: roots}, Attributes: map[string]string{"region": "eu"},
	}, slog.DiscardHandler)
	slog.New(e.Handler(slog.NewTextHandler(io.Discard, nil), nil)).Info("line")
	e.Close()
	if got := next(t, requests); !strings.HasPrefix(got, "user pw abc gzip {") || !strings.Contains(got, `{"key":"region","value":{"stringValue":"eu"}}`) {
		t.Error(got)
	}
}
