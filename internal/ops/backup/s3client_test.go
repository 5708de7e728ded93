package backup

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/objstore/s3"
)

// useS3 gives the SDK a loopback endpoint and static credentials, and cuts it off from the machine's own configuration and from the
// instance metadata service.
func useS3(t *testing.T, endpoint string) {
	t.Helper()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "config"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "credentials"))
	t.Setenv("AWS_ENDPOINT_URL", endpoint)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
}

// quickBucket opens a bucket that hardly pauses between attempts.
func quickBucket(t *testing.T, target string, stall time.Duration) Store {
	t.Helper()
	store, err := openBucket("s3://"+target, s3.Options{StallTimeout: stall, MaxBackoff: time.Millisecond})
	must(t, err)
	return store
}

func serveS3(t *testing.T, handler http.HandlerFunc) {
	t.Helper()
	web := httptest.NewServer(handler)
	t.Cleanup(web.Close)
	useS3(t, web.URL)
}

func TestRedirectedPutFails(t *testing.T) {
	for _, status := range []int{301, 302, 303, 307, 308} {
		serveS3(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/maintenance" {
				http.Redirect(w, r, "/maintenance", status)
			}
		})
		store, err := Open("s3://shop")
		must(t, err)
		if err := store.Put(t.Context(), "object", []byte("content")); err == nil {
			t.Errorf("status %d counts as stored", status)
		}
	}
}

func TestTransientS3FailuresAreRetried(t *testing.T) {
	const content = "content"
	for name, fail := range map[string]http.HandlerFunc{
		"no answer": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"throttled": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) },
		"request timeout": func(w http.ResponseWriter, _ *http.Request) {
			new(fakeS3).fail(w, http.StatusBadRequest, "RequestTimeout")
		},
		"stalled download": func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				_, _ = io.WriteString(w, content[:3])
				_ = http.NewResponseController(w).Flush()
			}
			<-r.Context().Done()
		},
	} {
		t.Run(name, func(t *testing.T) {
			var failNext atomic.Bool
			serveS3(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				if failNext.Swap(false) {
					fail(w, r)
				} else if r.Method == http.MethodGet {
					_, _ = io.WriteString(w, content)
				}
			})
			store := quickBucket(t, "shop", 150*time.Millisecond)
			failNext.Store(true)
			must(t, store.Put(t.Context(), "object", []byte(content)))
			failNext.Store(true)
			if got, err := store.Get(t.Context(), "object"); err != nil || string(got) != content {
				t.Errorf("%q, %v", got, err)
			}
		})
	}
}

func TestTruncatedListFails(t *testing.T) {
	for _, token := range []string{"", "<NextContinuationToken>same</NextContinuationToken>"} {
		serveS3(t, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>true</IsTruncated>"+token+"</ListBucketResult>")
		})
		if _, err := quickBucket(t, "shop", time.Minute).List(t.Context(), manifests); err == nil || !strings.Contains(err.Error(), "truncated") {
			t.Errorf("token %q: %v", token, err)
		}
	}
}

// Over TLS the payload is not signed, so Content-MD5 protects it. The body is plain, without the SDK's chunked trailer.
func TestPutWithCABundleAndProfile(t *testing.T) {
	web := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sum := md5.Sum(body)
		if string(body) != "content" || r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) ||
			!strings.Contains(r.Header.Get("Authorization"), "Credential=profile-key/") {
			t.Errorf("body %q, headers %v", body, r.Header)
		}
	}))
	defer web.Close()
	useS3(t, web.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	const profile = "[default]\naws_access_key_id=profile-key\naws_secret_access_key=s\n"
	must(t, os.WriteFile(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), []byte(profile), 0o600))
	put := func() error { return quickBucket(t, "shop", time.Minute).Put(t.Context(), "object", []byte("content")) }
	if err := put(); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("without the CA: %v", err)
	}
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}), 0o600))
	t.Setenv("AWS_CA_BUNDLE", bundle)
	must(t, put())
}

func TestBadS3Settings(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	for _, c := range []struct{ name, value, want string }{
		{"AWS_ACCESS_KEY_ID", "", "no credentials for S3"},
		{"AWS_ENDPOINT_URL", web.Listener.Addr().String(), "is not a URL"},
		{"AWS_CA_BUNDLE", filepath.Join(t.TempDir(), "missing.pem"), "missing.pem"},
		{"AWS_S3_FORCE_PATH_STYLE", "perhaps", "must be true or false"},
	} {
		useS3(t, web.URL)
		t.Setenv(c.name, c.value)
		if _, err := Open("s3://shop"); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s=%s: %v", c.name, c.value, err)
		}
	}
}
