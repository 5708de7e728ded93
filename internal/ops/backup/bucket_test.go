package backup

import (
	"context"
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

	"github.com/whippetmq/whippet/client"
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

	written   map[string]time.Time
	clockSkew time.Duration
	lock      time.Duration // younger objects cannot be replaced or deleted
	expiry    time.Duration // of a lifecycle rule
	// deepTier has the objects in an archive tier of Intelligent-Tiering, and denied those that the credentials may not read.
	deepTier, denied map[string]bool
}

// inFakeBucket returns a vault in an empty bucket.
func inFakeBucket(t *testing.T) (*Vault, *fakeS3) {
	server := &fakeS3{t: t, objects: map[string][]byte{}, classes: map[string]string{}, deepTier: map[string]bool{}, denied: map[string]bool{}}
	serveS3(t, server.ServeHTTP)
	return &Vault{Store: quickBucket(t, "shop", time.Minute)}, server
}

func (s *fakeS3) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *fakeS3) now() time.Time { return time.Now().Add(s.clockSkew).UTC() }

// age makes all objects older, and applies the lifecycle rule.
func (s *fakeS3) age(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.written {
		s.written[key] = s.written[key].Add(-d)
		if s.expiry > 0 && s.now().Sub(s.written[key]) > s.expiry {
			delete(s.objects, key)
		}
	}
}

func (s *fakeS3) isLocked(key string) bool {
	_, there := s.objects[key]
	return there && s.now().Sub(s.written[key]) < s.lock
}

func (s *fakeS3) head(w http.ResponseWriter, key string) {
	w.Header().Set("Date", s.now().Format(http.TimeFormat))
	w.Header().Set("Last-Modified", s.written[key].Format(http.TimeFormat))
	if s.expiry > 0 {
		w.Header().Set("X-Amz-Expiration", `expiry-date="`+s.written[key].Add(s.expiry).Format(http.TimeFormat)+`", rule-id="old"`)
	}
	if s.deepTier[key] {
		w.Header().Set("X-Amz-Archive-Status", "ARCHIVE_ACCESS")
	}
	maps.Copy(w.Header(), s.headers)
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
	case r.Method == http.MethodPut && s.isLocked(key):
		_, _ = io.Copy(io.Discard, r.Body)
		s.fail(w, http.StatusConflict, "ObjectLockedByBucketPolicy")
	case r.Method == http.MethodPut:
		body, err := io.ReadAll(r.Body)
		if err != nil || int64(len(body)) != r.ContentLength {
			s.t.Errorf("%d of %d bytes, %v", len(body), r.ContentLength, err)
		}
		s.objects[key] = body
		if s.written == nil {
			s.written = map[string]time.Time{}
		}
		s.written[key] = s.now()
		delete(s.classes, key)
		delete(s.deepTier, key)
		delete(s.denied, key)
	case r.Method == http.MethodPost && r.URL.Query().Has("delete"):
		s.deleteObjects(w, r)
	case s.denied[key]:
		s.fail(w, http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodHead && there:
		s.head(w, key)
	case r.Method == http.MethodHead:
		w.WriteHeader(http.StatusNotFound)
	case there && (s.classes[key] != "" || s.deepTier[key]):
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
	refused := ""
	for _, key := range request.Keys {
		if s.isLocked(key) {
			refused += "<Error><Key>" + key + "</Key><Code>ObjectLockedByBucketPolicy</Code></Error>"
		} else {
			delete(s.objects, key)
		}
	}
	_, _ = io.WriteString(w, "<DeleteResult>"+refused+"</DeleteResult>")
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

const day = 24 * time.Hour

// createWithWarnings also verifies the backup.
func createWithWarnings(t *testing.T, c *client.Client, v *Vault) (m *Manifest, warnings string) {
	t.Helper()
	o := small
	o.Warn = func(message string) { warnings += message + "\n" }
	m, err := Create(t.Context(), c, v, o)
	must(t, err)
	must(t, Verify(t.Context(), v, m))
	return m, warnings
}

func TestUnreadableFilesThatAreListedAreNotReused(t *testing.T) {
	v, server := inFakeBucket(t)
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 20)
	for want, unreadable := range map[string]map[string]bool{"archived": server.deepTier, "denied": server.denied} {
		segment := create(t, c, v).Partitions[0].Segments[0]
		server.change(func() { unreadable[segment.Name] = true })
		m, warnings := createWithWarnings(t, c, v)
		if !strings.Contains(warnings, want) || m.Copied != m.Catalog.Size+segment.Size {
			t.Errorf("%s: copied %d bytes, warnings %q", want, m.Copied, warnings)
		}
	}
}

func TestBackupsUnderAnExpiryRule(t *testing.T) {
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 20)
	for _, lock := range []time.Duration{0, 29 * day} {
		v, server := inFakeBucket(t)
		server.change(func() {
			server.expiry = 30 * day
			server.lock = lock
		})
		var m *Manifest
		for _, step := range []struct {
			after, lasts time.Duration
			copies       bool
		}{{0, 30 * day, true}, {14 * day, 16 * day, false}, {14 * day, 30 * day, true}} {
			server.age(step.after)
			var warnings string
			m, warnings = createWithWarnings(t, c, v)
			if lasts := time.Until(m.Expires).Round(day); lasts != step.lasts || step.copies != (m.Copied == m.Bytes) {
				t.Errorf("lock %v, %+v: lasts %v, copied %d of %d bytes", lock, step, lasts, m.Copied, m.Bytes)
			}
			if !strings.Contains(warnings, "only until "+m.Expires.Format(time.DateOnly)) {
				t.Errorf("warnings: %q", warnings)
			}
		}
		server.age(29 * day)
		must(t, Verify(t.Context(), v, m))
		expires, err := v.Expiry(t.Context(), m)
		if err != nil || time.Until(expires).Round(day) != day {
			t.Errorf("expires at %v: %v", expires, err)
		}
	}
}

func TestBackupsAndPrunesInALockedBucket(t *testing.T) {
	v, server := inFakeBucket(t)
	server.change(func() { server.lock = 60 * time.Hour })
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	var all []*Manifest
	for night := range 5 {
		must(t, c.PurgeTopic(t.Context(), "shop", "orders"))
		send(t, c, "orders", 0, 1)
		m, warnings := createWithWarnings(t, c, v)
		all = append(all, m)
		plan, err := PlanPrune(t.Context(), v, keeping(1))
		must(t, err)
		result, err := plan.Run(t.Context())
		must(t, err)
		locked := all[max(0, night-2):]
		wantListed(t, v, locked...)
		if warnings != "" || len(result.LockedBackups) != len(locked)-1 || len(plan.Backups) != min(night, 3) {
			t.Errorf("night %d: planned %d backups, result %+v, warnings %q", night, len(plan.Backups), result, warnings)
		}
		wantOnlyFilesOf(t, v, locked...)
		server.age(day)
	}

	// A file can be locked for longer than its manifest.
	held := all[3].Partitions[0].Segments[0].Name
	server.age(3 * day)
	server.change(func() { server.written[held] = server.now() })
	plan, err := PlanPrune(t.Context(), v, keeping(1))
	must(t, err)
	result, err := plan.Run(t.Context())
	if err != nil || result.LockedObjects != 1 || result.Bytes != plan.Bytes-all[3].Partitions[0].Segments[0].Size {
		t.Errorf("planned %d bytes: %+v, %v", plan.Bytes, result, err)
	}
	server.age(3 * day)
	_, err = prune(t, v, keeping(1))
	must(t, err)
	wantOnlyFilesOf(t, v, all[4])
	index, err := v.index(t.Context())
	if err != nil || len(index.pruned)+len(index.pending) > 0 {
		t.Errorf("left: %+v, %v", index, err)
	}
}

// repeatedPuts sends each write twice, as the SDK does after a lost reply.
type repeatedPuts struct{ Store }

func (s repeatedPuts) Put(ctx context.Context, name string, content []byte) error {
	_ = s.Store.Put(ctx, name, content)
	return s.Store.Put(ctx, name, content)
}

func TestRepeatedWritesInALockedBucket(t *testing.T) {
	v, server := inFakeBucket(t)
	server.change(func() { server.lock = day })
	c := connect(t, whippettest.Start(t))
	shop(t, c)
	send(t, c, "orders", 0, 1)
	marker := manifestName(newID(time.Now()), markerExtension)
	startPrune := func() { must(t, v.Store.Put(t.Context(), marker, nil)) } // the backup needs a second attempt
	first := create(t, c, &Vault{Store: &midPut{v.Store, pendingExtension, startPrune}})
	send(t, c, "orders", 0, 1)
	wantListed(t, v, first, create(t, c, &Vault{Store: repeatedPuts{v.Store}}))
}
