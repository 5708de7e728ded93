package backup

import (
	"encoding/xml"
	"errors"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/whippettest"
)

// fakeS3 is as much of a server of S3 as a store needs: one bucket, whose lists come in pages of two. Every fifth request is too much for
// it, unless it has rejected that request three times in a row: among concurrent ones, all attempts of one could be the fifth.
type fakeS3 struct {
	t        *testing.T
	mu       sync.Mutex
	requests int
	rejected map[string]int // by method and URL
	objects  map[string][]byte
	classes  map[string]string // the storage classes of archived objects
	headers  http.Header       // of every object
	noDelete bool              // the credentials lack s3:DeleteObject
}

type listing struct {
	XMLName xml.Name `xml:"ListBucketResult"`
	More    bool     `xml:"IsTruncated"`
	Next    string   `xml:"NextContinuationToken,omitempty"`
	Objects []object `xml:"Contents"`
}

type object struct {
	Key          string
	Size         int
	StorageClass string `xml:",omitempty"`
}

func (s *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	request := r.Method + " " + r.URL.String()
	if s.requests++; s.requests%5 == 0 && s.rejected[request] < 3 {
		if s.rejected == nil {
			s.rejected = map[string]int{}
		}
		s.rejected[request]++
		s.fail(w, http.StatusServiceUnavailable, "SlowDown")
		return
	}
	delete(s.rejected, request)
	if !strings.Contains(r.Header.Get("Authorization"), "Credential=key/") {
		s.fail(w, http.StatusForbidden, "InvalidAccessKeyId")
		return
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	content, there := s.objects[key]
	switch {
	case bucket != "shop":
		s.fail(w, http.StatusNotFound, "NoSuchBucket")
	case r.Method == http.MethodPut:
		body, err := io.ReadAll(r.Body)
		if err != nil || int64(len(body)) != r.ContentLength {
			s.t.Errorf("%d of %d bytes, %v", len(body), r.ContentLength, err)
		}
		s.objects[key] = body
		delete(s.classes, key)
	case r.Method == http.MethodPost && r.URL.Query().Has("delete"):
		s.deleteObjects(w, r)
	case r.Method == http.MethodHead && there:
		maps.Copy(w.Header(), s.headers)
	case s.classes[key] != "":
		s.fail(w, http.StatusForbidden, "InvalidObjectState")
	case r.Method == http.MethodGet && key == "":
		s.list(w, r)
	case r.Method == http.MethodGet && there:
		_, _ = w.Write(content)
	case r.Method == http.MethodGet:
		s.fail(w, http.StatusNotFound, "NoSuchKey")
	default:
		s.t.Errorf("%s %s", r.Method, r.URL)
	}
}

func (s *fakeS3) deleteObjects(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Keys []string `xml:"Object>Key"`
	}
	if err := xml.NewDecoder(r.Body).Decode(&request); err != nil {
		s.t.Error(err)
	}
	if s.noDelete {
		_, _ = io.WriteString(w, "<DeleteResult><Error><Key>k</Key><Code>AccessDenied</Code></Error></DeleteResult>")
		return
	}
	for _, key := range request.Keys {
		delete(s.objects, key)
	}
	_, _ = io.WriteString(w, "<DeleteResult></DeleteResult>")
}

func (s *fakeS3) list(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	var l listing
	for key, content := range s.objects {
		if strings.HasPrefix(key, q.Get("prefix")) && key > q.Get("continuation-token") {
			l.Objects = append(l.Objects, object{key, len(content), s.classes[key]})
		}
	}
	slices.SortFunc(l.Objects, func(a, b object) int { return strings.Compare(a.Key, b.Key) })
	if len(l.Objects) > 2 {
		l.Objects, l.More, l.Next = l.Objects[:2], true, l.Objects[1].Key
	}
	b, err := xml.Marshal(l)
	if err != nil {
		s.t.Error(err)
	}
	_, _ = w.Write(b)
}

func (s *fakeS3) fail(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code><Message>"+code+"</Message></Error>")
}

// TestBucket makes, lists, checks and restores backups in a bucket.
func TestBucket(t *testing.T) {
	server := &fakeS3{t: t, objects: map[string][]byte{"other": nil, "daily logs-old/backups/x.json": nil}}
	web := httptest.NewServer(server)
	defer web.Close()
	useS3(t, web.URL)
	open := func(target string) *Vault {
		return &Vault{Store: quickBucket(t, strings.TrimPrefix(target, "s3://"), time.Minute)}
	}
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 40)
	v := open("s3://shop/daily logs/")
	if _, err := v.Store.Get(t.Context(), "nothing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an object that is not there: %v", err)
	}
	var last *Manifest
	for range 3 {
		last = create(t, c, v)
	}
	if last.Copied != last.Catalog.Size {
		t.Errorf("%d bytes are copied though nothing is new", last.Copied)
	}
	list, err := v.List(t.Context())
	must(t, err)
	if len(list) != 3 || list[2].Manifest == nil || list[2].ID != last.ID {
		t.Errorf("%+v", list)
	}
	var both errgroup.Group // at the same time
	for range 2 {
		send(t, c, "orders", 1, 40)
		both.Go(func() error {
			m, err := Create(t.Context(), c, v, small)
			if err == nil {
				err = Verify(t.Context(), v, m)
			}
			return err
		})
	}
	must(t, both.Wait())
	newest, err := v.Find(t.Context(), "")
	must(t, err)
	to := connect(t, whippettest.Start(t))
	must(t, Restore(t.Context(), to, v, newest))
	if got := poll(t, to, "orders", 0); len(got) != 400 {
		t.Errorf("%d messages restored", len(got))
	}

	if _, err := Create(t.Context(), c, open("s3://missing"), small); err == nil || !strings.Contains(err.Error(), "NoSuchBucket") {
		t.Errorf("a bucket that is not there: %v", err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "other")
	if _, err := open("s3://shop/daily logs").List(t.Context()); err == nil || !strings.Contains(err.Error(), "InvalidAccessKeyId") {
		t.Errorf("wrong credentials: %v", err)
	}
	for target, want := range map[string]string{
		"s3://": "requires a bucket name", "ftp://host/x": "not ftp://", "s3:/shop/logs": "for a bucket, use s3://shop/logs",
		"": "is empty", " ": "is empty",
	} {
		if _, err := Open(target); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", target, err)
		}
	}
}

func TestArchivedFilesAreNotReused(t *testing.T) {
	server := &fakeS3{t: t, objects: map[string][]byte{}, classes: map[string]string{}}
	web := httptest.NewServer(server)
	defer web.Close()
	useS3(t, web.URL)
	v, c := &Vault{Store: quickBucket(t, "shop", time.Minute)}, connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 40)
	first := create(t, c, v)
	server.mu.Lock()
	for _, p := range first.Partitions {
		if len(p.Segments) > 0 {
			server.classes[p.Segments[0].Name] = "GLACIER"
		}
	}
	server.mu.Unlock()
	o, warnings := small, ""
	o.Warn = func(message string) { warnings += message }
	second, err := Create(t.Context(), c, v, o)
	must(t, err)
	must(t, Verify(t.Context(), v, second))
	if strings.Count(warnings, "archived") != 1 {
		t.Errorf("warnings: %q", warnings)
	}

	server.mu.Lock()
	for key := range server.objects { // manifests and catalogs too
		server.classes[key] = "DEEP_ARCHIVE"
	}
	server.mu.Unlock()
	must(t, Verify(t.Context(), v, create(t, c, v)))
}
