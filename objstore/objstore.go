// Package objstore defines the object store that tiered storage uses, and implements it for a directory. Package objstore/s3 implements
// it for S3. A program that embeds a node can pass its own implementation to server.WithObjectStore.
package objstore

import (
	"bytes"
	"context"
	"crypto/md5" // detects transmission errors
	"errors"
	"fmt"
	"io"
	"iter"
)

// ToEnd is the length with which [Store.Open] reads a whole object. The offset must then be 0.
const ToEnd = -1

// ErrArchived is matched by the error of [Store.Open] for an object that must be restored from an archive before it can be read.
var ErrArchived = errors.New("the object is archived")

// Store holds immutable objects. A name is a slash-separated path that satisfies [io/fs.ValidPath]. Reads and listings reflect every write
// that has returned, on any node. The methods are safe for concurrent use.
//
// An error matches [io/fs.ErrNotExist] only if the store was reached and lacks the object. A missing bucket, a denied request or a
// redirect must not match it.
type Store interface {
	// Put stores size bytes of content atomically and durably, and replaces an object of that name. It fails unless sum is their MD5.
	// After an error the object may or may not be stored.
	Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error
	// Open starts to read length > 0 bytes at offset, and ctx applies until the result is closed. If the object is too short, Open or
	// a read fails with [io.ErrUnexpectedEOF].
	Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	// List yields the objects under a prefix, which is empty or ends with a slash, in the order of their names. An error ends the
	// sequence. The caller may delete objects while it iterates.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]
	// Delete deletes objects, and ignores those that do not exist. After an error any of them may remain.
	Delete(ctx context.Context, names []string) error
	// String returns the location, without credentials.
	String() string
}

// Object is an entry of a listing.
type Object struct {
	Name string // includes the prefix
	Size int64  // in bytes
	// Archived means that the object has a storage class in which reads may fail with ErrArchived.
	Archived bool
}

// Write stores an object from memory.
func Write(ctx context.Context, s Store, name string, content []byte) error {
	return s.Put(ctx, name, bytes.NewReader(content), int64(len(content)), md5.Sum(content))
}

// Read fills dst, which must not be empty, with an object's bytes at offset.
func Read(ctx context.Context, s Store, name string, offset int64, dst []byte) error {
	body, err := s.Open(ctx, name, offset, int64(len(dst)))
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err := io.ReadFull(body, dst); err != nil {
		return fmt.Errorf("read %s/%s: %w", s, name, err)
	}
	return nil
}
