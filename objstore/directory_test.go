package objstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// The contract of all stores is tested in test/interop/objstore.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDirectoryRefusesInvalidNames(t *testing.T) {
	root := filepath.Join(t.TempDir(), "root")
	must(t, os.Mkdir(root, dirMode))
	s := Directory(root)
	for _, name := range []string{"", ".", "../a", "/a", "a/", "a//b"} {
		_, err := s.Open(t.Context(), name, 0, ToEnd)
		for _, err := range []error{err, Write(t.Context(), s, name, nil), s.Delete(t.Context(), []string{name})} {
			if err == nil || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%q: %v", name, err)
			}
		}
	}
}

func TestDirectoryRemovesLeftovers(t *testing.T) {
	root := t.TempDir()
	s, uploads := Directory(root), filepath.Join(root, uploadsDir)
	must(t, os.Mkdir(uploads, dirMode))
	must(t, os.WriteFile(filepath.Join(uploads, "running"), nil, fileMode))
	must(t, os.WriteFile(filepath.Join(uploads, "abandoned"), nil, fileMode))
	must(t, os.Chtimes(filepath.Join(uploads, "abandoned"), time.Time{}, time.Now().Add(-2*abandonedAfter)))
	must(t, Write(t.Context(), s, "a/b/c", []byte("x")))
	must(t, s.Delete(t.Context(), []string{"a/b/c"}))
	if left, _ := fs.Glob(os.DirFS(root), "*/*"); !slices.Equal(left, []string{uploadsDir + "/running"}) {
		t.Errorf("left: %v", left)
	}
	for object, err := range s.List(t.Context(), "") {
		t.Errorf("listed %v, %v", object, err)
	}
}

func TestDirectoryWritesWhileParentsAreRemoved(t *testing.T) {
	s := Directory(t.TempDir())
	var writers errgroup.Group
	for i := range 2 {
		writers.Go(func() (err error) {
			name := fmt.Sprint("a/b/", i)
			for range 10 {
				err = errors.Join(err, Write(t.Context(), s, name, nil), s.Delete(t.Context(), []string{name}))
			}
			return err
		})
	}
	must(t, writers.Wait())
}
