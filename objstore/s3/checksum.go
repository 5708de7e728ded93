package s3

import (
	"bytes"
	"crypto/md5" // detects transmission errors
	"errors"
	"hash"
	"io"
)

var errBadDigest = errors.New("the content does not match its MD5")

// checkedContent verifies the MD5 of an upload without Content-MD5. It withholds the last bytes of wrong content, so that the service
// stores nothing. Each pass must read it in order.
type checkedContent struct {
	content io.ReaderAt
	size    int64
	want    [md5.Size]byte
	sum     hash.Hash
}

func (c *checkedContent) ReadAt(p []byte, pos int64) (int, error) {
	if pos == 0 {
		c.sum.Reset()
	}
	n, err := c.content.ReadAt(p, pos)
	if c.sum.Write(p[:n]); pos+int64(n) == c.size && !bytes.Equal(c.sum.Sum(nil), c.want[:]) {
		return 0, errBadDigest
	}
	return n, err
}
