package objstore_test

import (
	"crypto/md5"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/objstore"
)

// These are documented rules of cloud services.

func TestAcceptEncodingIsNotSigned(t *testing.T) {
	var requests atomic.Int32
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Authorization"), "accept-encoding") || r.Header.Get("Accept-Encoding") != "identity" {
			t.Errorf("%s has the headers %v", r.Method, r.Header)
		}
		if requests.Add(1) == 1 { // a retry is signed again
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = io.WriteString(w, "<Result/>")
	})
	must(t, objstore.Write(t.Context(), s, "a", []byte("a")))
	wantContent(t, s, "a", 0, objstore.ToEnd, []byte("<Result/>"))
	list(t, s, "")
	must(t, s.Delete(t.Context(), []string{"a"}))
}

const directoryBucket = "s3://bucket--usw2-az1--x-s3"

func TestUploadHasOneChecksum(t *testing.T) {
	for location, setting := range map[string]string{"s3://bucket": "when_supported", directoryBucket: ""} {
		serve(t, func(_ http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Content-MD5") != "" || r.Header.Get("X-Amz-Checksum-Crc32") == "" {
				t.Errorf("%s: headers %v", location, r.Header)
			}
		})
		t.Setenv("AWS_S3_DISABLE_EXPRESS_SESSION_AUTH", "true")
		t.Setenv("AWS_REQUEST_CHECKSUM_CALCULATION", setting)
		s := openS3(t, location)
		must(t, objstore.Write(t.Context(), s, "a", []byte("a")))
		wantFailure(t, s.Put(t.Context(), "a", strings.NewReader("b"), 1, md5.Sum([]byte("a"))), "does not match its MD5")
	}
}

func TestListingOfADirectoryBucketIsSorted(t *testing.T) {
	serve(t, respond(200, "<ListBucketResult><Contents><Key>b</Key></Contents><Contents><Key>a</Key></Contents></ListBucketResult>"))
	t.Setenv("AWS_S3_DISABLE_EXPRESS_SESSION_AUTH", "true")
	if got := list(t, openS3(t, directoryBucket), ""); !slices.Equal(got, []objstore.Object{{Name: "a"}, {Name: "b"}}) {
		t.Error(got)
	}
}

func TestArchivedObject(t *testing.T) {
	s := serve(t, respond(403, "<Error><Code>InvalidObjectState</Code></Error>"))
	if err := objstore.Read(t.Context(), s, "a", 0, make([]byte, 1)); !errors.Is(err, objstore.ErrArchived) {
		t.Error(err)
	}
	s = serve(t, respond(200, "<ListBucketResult><Contents><Key>a</Key><StorageClass>GLACIER</StorageClass></Contents></ListBucketResult>"))
	if got := list(t, s, ""); !slices.Equal(got, []objstore.Object{{Name: "a", Archived: true}}) {
		t.Error(got)
	}
}
