package vfs

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

func TestUncachedReadsMatchUnflushedWrites(t *testing.T) {
	content := make([]byte, 2*directChunk+777)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	name := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(name, content, filePerm); err != nil {
		t.Fatal(err)
	}
	f, err := OS().OpenFile(name, ReadUncached)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size := int64(len(content))
	for _, off := range []int64{0, 1, 4095, 4096, directChunk - 1, size - 1, size, size + 5000} {
		for _, length := range []int64{1, 4096, 4097, directChunk, size} {
			got, want := make([]byte, length), make([]byte, length)
			wantN, wantErr := bytes.NewReader(content).ReadAt(want, off)
			if n, err := f.ReadAt(got, off); n != wantN || err != wantErr || !bytes.Equal(got, want) {
				t.Errorf("%d bytes at %d: got %d, %v; want %d, %v, and equal bytes", length, off, n, err, wantN, wantErr)
			}
		}
	}
}
