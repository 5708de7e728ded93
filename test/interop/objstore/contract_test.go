// Package objstore_test holds every object store to one contract. WHIPPET_S3_SERVERS lists the real S3 servers to include; see
// `make test-objstore`.
package objstore_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/objstore/s3"
	"github.com/whippetmq/whippet/test/interop/objstore/s3server"
)

func TestDirectory(t *testing.T) {
	dir := t.TempDir()
	testContract(t, objstore.Directory(dir), 20)
	testUnavailable(t, objstore.Directory(filepath.Join(dir, "unmounted")), "does not exist")
}

func TestSimulatedStore(t *testing.T) {
	store := simstore.New()
	testContract(t, store, 20)
	store.SetFaults(simstore.Faults{Down: true})
	testUnavailable(t, store, "simulated")
}

func TestS3Servers(t *testing.T) {
	forEachServer(t, func(t *testing.T, server *s3server.Server) {
		const location = "s3://" + s3server.Bucket + "/a prefix+é"
		must(t, objstore.Write(t.Context(), openS3(t, location+"-sibling"), "list/a", []byte("other")))
		testContract(t, openS3(t, location), 1010) // more than one page, and one request for deletion
		t.Run("copy", func(t *testing.T) {
			to, from, got := objstore.Store(openS3(t, location)), openS3(t, location+"-sibling"), make([]byte, 5)
			must(t, to.(objstore.Copier).Copy(t.Context(), "copy", from, "list/a"))
			if must(t, objstore.Read(t.Context(), to, "copy", 0, got)); string(got) != "other" {
				t.Errorf("the copy has %q", got)
			}
		})
		t.Run("missing bucket", func(t *testing.T) {
			wantFailure(t, objstore.Read(t.Context(), openS3(t, "s3://missing"), "a", 0, make([]byte, 1)), "NoSuchBucket")
		})
		t.Run("wrong credentials", func(t *testing.T) {
			t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
			testUnavailable(t, openS3(t, location), "signature")
		})
		must(t, server.Kill())
		testUnavailable(t, openS3(t, location), "connection refused")
	})
}

func forEachServer(t *testing.T, run func(*testing.T, *s3server.Server)) {
	programs := strings.Fields(os.Getenv("WHIPPET_S3_SERVERS"))
	if len(programs) == 0 {
		t.Skip("WHIPPET_S3_SERVERS is not set")
	}
	for _, program := range programs {
		t.Run(program, func(t *testing.T) { run(t, s3server.Start(t, program)) })
	}
}

func testContract(t *testing.T, s objstore.Store, many int) {
	t.Run("list", func(t *testing.T) { testList(t, s) }) // first, while the store is empty
	t.Run("ranges", func(t *testing.T) { testRanges(t, s) })
	t.Run("failed put", func(t *testing.T) { testFailedPut(t, s) })
	t.Run("concurrent puts", func(t *testing.T) { testConcurrentPuts(t, s) })
	t.Run("delete", func(t *testing.T) { testDelete(t, s, many) })
}

func testList(t *testing.T, s objstore.Store) {
	want := []objstore.Object{{Name: "list/a"}, {Name: "list/b/1", Size: 1}, {Name: "list/b/2/x", Size: 2}, {Name: "list/c", Size: 3},
		{Name: "listed", Size: 4}}
	for _, o := range slices.Backward(want) {
		must(t, objstore.Write(t.Context(), s, o.Name, make([]byte, o.Size)))
	}
	for prefix, want := range map[string][]objstore.Object{"": want, "list/": want[:4], "list/b/": want[1:3], "none/": nil} {
		if got := list(t, s, prefix); !slices.Equal(got, want) {
			t.Errorf("prefix %q: got %v, want %v", prefix, got, want)
		}
	}
	for range s.List(t.Context(), "list/b/") {
		break // the runtime panics if the iterator continues
	}
}

func testRanges(t *testing.T, s objstore.Store) {
	const name, size = "ranges/object", 3<<20 + 17
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	must(t, objstore.Write(t.Context(), s, name, content))
	wantContent(t, s, name, 0, objstore.ToEnd, content)
	for _, r := range [][2]int64{{0, 1}, {0, size}, {1<<20 - 1, 1<<20 + 2}, {size - 64, 64}} {
		wantContent(t, s, name, r[0], r[1], content[r[0]:r[0]+r[1]])
	}
	for _, offset := range []int64{size - 1, size, size + 1} {
		if err := objstore.Read(t.Context(), s, name, offset, make([]byte, 2)); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("read past the end, at %d: %v", offset, err)
		}
	}
	wantMissing(t, s, "ranges/other")
	wantMissing(t, s, "none/other")
}

func testFailedPut(t *testing.T, s objstore.Store) {
	const name = "failed/object"
	before, after := []byte("before"), []byte("after")
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	must(t, objstore.Write(t.Context(), s, name, before))
	for cause, err := range map[string]error{
		"wrong MD5":     s.Put(t.Context(), name, bytes.NewReader(after), int64(len(after)), md5.Sum(before)),
		"short content": s.Put(t.Context(), name, bytes.NewReader(after[:2]), int64(len(after)), md5.Sum(after)),
		"canceled":      objstore.Write(canceled, s, name, after),
	} {
		if err == nil {
			t.Errorf("%s: no error", cause)
		}
	}
	wantContent(t, s, name, 0, objstore.ToEnd, before)
	must(t, objstore.Write(t.Context(), s, name, after))
	wantContent(t, s, name, 0, objstore.ToEnd, after)
}

// An old and a new primary may upload the same object, and each reads it back.
func testConcurrentPuts(t *testing.T, s objstore.Store) {
	content := bytes.Repeat([]byte("content"), 20_000)
	var primaries errgroup.Group
	for range 4 {
		primaries.Go(func() error {
			err := objstore.Write(t.Context(), s, "concurrent/object", content)
			wantContent(t, s, "concurrent/object", 0, int64(len(content)), content)
			return err
		})
	}
	must(t, primaries.Wait())
}

func testDelete(t *testing.T, s objstore.Store, count int) {
	var names []string
	var writes errgroup.Group
	writes.SetLimit(8)
	for i := range count {
		name := fmt.Sprintf("delete/%d/%04d", i*3/count, i)
		names = append(names, name)
		writes.Go(func() error { return objstore.Write(t.Context(), s, name, []byte("x")) })
	}
	must(t, writes.Wait())
	var listed []string
	for object, err := range s.List(t.Context(), "delete/") {
		must(t, err)
		if listed = append(listed, object.Name); len(listed)%10 == 0 { // this includes the last one of a page
			must(t, s.Delete(t.Context(), []string{object.Name}))
		}
	}
	if !slices.Equal(listed, names) {
		t.Errorf("listed %d of %d objects, or in another order", len(listed), count)
	}
	must(t, s.Delete(t.Context(), nil))
	must(t, s.Delete(t.Context(), append(names[1:], "delete/never/written")))
	wantMissing(t, s, names[1])
	if left := list(t, s, "delete/"); len(left) != 1 || left[0].Name != names[0] {
		t.Errorf("after the deletion: %v", left)
	}
}

// testUnavailable checks that a store that cannot be used never looks empty.
func testUnavailable(t *testing.T, s objstore.Store, cause string) {
	wantFailure(t, objstore.Write(t.Context(), s, "a/b", []byte("x")), cause)
	wantFailure(t, objstore.Read(t.Context(), s, "a/b", 0, make([]byte, 1)), cause)
	wantFailure(t, s.Delete(t.Context(), []string{"a/b"}), cause)
	var err error
	for _, err = range s.List(t.Context(), "a/") {
	}
	wantFailure(t, err, cause)
}

func openS3(t *testing.T, location string) *s3.Store {
	t.Helper()
	s, err := s3.Open(t.Context(), location, s3.Options{MaxBackoff: 1})
	must(t, err)
	return s
}

func list(t *testing.T, s objstore.Store, prefix string) (objects []objstore.Object) {
	t.Helper()
	for object, err := range s.List(t.Context(), prefix) {
		must(t, err)
		objects = append(objects, object)
	}
	return objects
}

func wantContent(t *testing.T, s objstore.Store, name string, offset, length int64, want []byte) {
	t.Helper()
	var got []byte
	body, err := s.Open(t.Context(), name, offset, length)
	if err == nil {
		defer body.Close()
		got, err = io.ReadAll(body)
	}
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s at %d: got %d bytes %.20q, want %d bytes %.20q; %v", name, offset, len(got), got, len(want), want, err)
	}
}

func wantMissing(t *testing.T, s objstore.Store, name string) {
	t.Helper()
	if err := objstore.Read(t.Context(), s, name, 0, make([]byte, 1)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s: got %v, want fs.ErrNotExist", name, err)
	}
}

// wantFailure expects an error that names its cause, and reports the object neither as missing nor as truncated.
func wantFailure(t *testing.T, err error, cause string) {
	t.Helper()
	if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF) || !strings.Contains(err.Error(), cause) {
		t.Errorf("got %v, want a failure with %q", err, cause)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
