package objstore_test

import (
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/objstore/s3"
	"github.com/whippetmq/whippet/test/interop/objstore/s3server"
)

// These are responses of proxies and other services that the real servers do not give.

func serve(t *testing.T, handler http.HandlerFunc) objstore.Store {
	web := httptest.NewServer(handler)
	t.Cleanup(web.Close)
	s3server.UseEndpoint(t, web.URL)
	return openS3(t, "s3://bucket")
}

func respond(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func TestBadResponsesToARangedRead(t *testing.T) {
	for _, c := range []struct {
		name, cause string
		handler     http.HandlerFunc
	}{
		{"range ignored", "has the range", respond(200, "0123456789")},
		{"other range", "has the range", respond(206, "0123", "Content-Range", "bytes 0-3/10")},
		{"short body", "connection closed", respond(206, "23", "Content-Range", "bytes 2-5/10")},
		{"broken body", "connection closed", respond(206, "23", "Content-Range", "bytes 2-5/10", "Content-Length", "4")},
		{"404 of a proxy", "NotFound", respond(404, "")},
		{"missing bucket", "NoSuchBucket", respond(404, "<Error><Code>NoSuchBucket</Code></Error>")},
		{"denied", "AccessDenied", respond(403, "<Error><Code>AccessDenied</Code></Error>")},
		{"redirect", "Redirect", respond(307, "", "Location", "/login")},
	} {
		t.Run(c.name, func(t *testing.T) {
			wantFailure(t, objstore.Read(t.Context(), serve(t, c.handler), "a", 2, make([]byte, 4)), c.cause)
		})
	}
}

func TestDeleteChecksEachResult(t *testing.T) {
	s := serve(t, respond(200, "<DeleteResult><Error><Key>b</Key><Code>AccessDenied</Code></Error></DeleteResult>"))
	wantFailure(t, s.Delete(t.Context(), []string{"a", "b"}), "s3://bucket/b: DeleteObjects: AccessDenied")
}

func TestDeleteRetriesKeysAndContinuesPastLockedOnes(t *testing.T) {
	retried := make(chan string, 4)
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			retried <- r.URL.Path
			return
		}
		respond(200, "<DeleteResult><Error><Key>a</Key><Code>RetentionPolicyNotMet</Code></Error>"+
			"<Error><Key>b</Key><Code>InternalError</Code></Error>"+
			"<Error><Key>c</Key><Code>ObjectLockedByBucketPolicy</Code></Error></DeleteResult>")(w, r)
	})
	err := s.Delete(t.Context(), []string{"a", "b", "c", "d"})
	if locked, ok := errors.AsType[*s3.LockedError](err); !ok || !slices.Equal(locked.Names, []string{"a", "c"}) {
		t.Errorf("got %#v", err)
	}
	if len(retried) != 1 || <-retried != "/bucket/b" {
		t.Error("b was not the one key to be retried")
	}
}

func TestStatReportsTheExpiry(t *testing.T) {
	const date = "Sun, 23 Dec 2012 00:00:00 GMT"
	expires := time.Date(2012, 12, 23, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		header, value string
		want          time.Time
	}{
		{"X-Amz-Expiration", `expiry-date="` + date + `", rule-id="old"`, expires},
		{"X-Goog-Expiration", date, expires},
		{"X-Amz-Expiration", "NotImplemented", time.Time{}}, // a directory bucket
	} {
		info, err := serve(t, respond(200, "", c.header, c.value)).(*s3.Store).Stat(t.Context(), "a")
		if err != nil || !info.Expires.Equal(c.want) {
			t.Errorf("%s: %s: %v, %v", c.header, c.value, info.Expires, err)
		}
	}
}

func TestDeleteWithoutBatches(t *testing.T) {
	deleted := make(chan string, 2)
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			deleted <- r.URL.Path
		} else {
			respond(501, "<Error><Code>NotImplemented</Code></Error>")(w, r)
		}
	})
	must(t, s.Delete(t.Context(), []string{"a", "b"}))
	if len(deleted) != 2 || <-deleted != "/bucket/a" || <-deleted != "/bucket/b" {
		t.Error("the objects were not deleted one by one")
	}
}

func TestMissingTokenFileIsNoMissingObject(t *testing.T) {
	serve(t, respond(500, ""))
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::000000000000:role/test")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", filepath.Join(t.TempDir(), "token"))
	testUnavailable(t, openS3(t, "s3://bucket"), "no credentials for S3")
}

func TestRequestsAreNotMultiplexed(t *testing.T) {
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Proto) }))
	web.EnableHTTP2 = true
	web.StartTLS()
	defer web.Close()
	s3server.UseEndpoint(t, web.URL)
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}), 0o600))
	t.Setenv("AWS_CA_BUNDLE", bundle)
	wantContent(t, openS3(t, "s3://bucket"), "a", 0, objstore.ToEnd, []byte("HTTP/1.1"))
}
