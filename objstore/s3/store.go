// Package s3 is an [objstore.Store] in Amazon S3 or a compatible service. It is separate from package server, so that only programs that
// use S3 link the AWS SDK.
//
// Credentials, the region and the endpoint come from the SDK's environment variables and files. AWS_S3_FORCE_PATH_STYLE puts the bucket's
// name into the path of a URL, which is the default with AWS_ENDPOINT_URL. The credentials must allow listing the bucket: otherwise
// S3 reports a missing object as a denied request.
package s3

import (
	"context"
	"crypto/md5" // Content-MD5 detects transmission errors
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"

	"github.com/whippetmq/whippet/objstore"
)

// Store is a prefix in a bucket.
type Store struct {
	bucket string
	prefix string // empty, or ends with a slash
	client *s3.Client
}

var _ objstore.Store = (*Store)(nil)

// Open returns the store at s3://BUCKET/PREFIX. It reads the AWS configuration, but leaves the credentials to the first request, so it
// succeeds during an outage.
func Open(ctx context.Context, location string, o Options) (*Store, error) {
	rest, ok := strings.CutPrefix(location, "s3://")
	if !ok {
		return nil, fmt.Errorf("invalid location %q: expected s3://BUCKET/PREFIX", location)
	}
	bucket, prefix, _ := strings.Cut(rest, "/")
	if bucket == "" {
		return nil, errors.New("s3:// requires a bucket name: s3://BUCKET/PREFIX")
	}
	client, err := o.newClient(ctx)
	if err != nil {
		return nil, err
	}
	s := &Store{bucket: bucket, client: client}
	if prefix = path.Clean(strings.Trim(prefix, "/")); prefix != "." {
		s.prefix = prefix + "/"
	}
	return s, nil
}

// LoadCredentials obtains the credentials now. It does not ask S3 whether they are valid.
func (s *Store) LoadCredentials(ctx context.Context) error {
	_, err := s.client.Options().Credentials.Retrieve(ctx)
	return err
}

// String returns s3://BUCKET/PREFIX.
func (s *Store) String() string { return "s3://" + path.Join(s.bucket, s.prefix) }

func (s *Store) key(name string) *string { return aws.String(s.prefix + name) }

// isDirectoryBucket recognizes S3 Express One Zone by the reserved suffixes of its buckets and access points.
func (s *Store) isDirectoryBucket() bool {
	return strings.HasSuffix(s.bucket, "--x-s3") || strings.HasSuffix(s.bucket, "--xa-s3")
}

// Put implements [objstore.Store] with one request, which S3 limits to 5 GiB. Replacing a locked object fails with a [LockedError].
func (s *Store) Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	request := &s3.PutObjectInput{Bucket: &s.bucket, Key: s.key(name), ContentLength: &size}
	if s.isDirectoryBucket() || s.client.Options().RequestChecksumCalculation == aws.RequestChecksumCalculationWhenSupported {
		// Directory buckets do not support Content-MD5, and Cloudflare refuses it beside the SDK's checksum.
		request.ChecksumAlgorithm, content = types.ChecksumAlgorithmCrc32, &checkedContent{content, size, sum, md5.New()}
	} else {
		// Content-MD5 is the checksum that compatible services verify. It is signed, so the content need not be read for the signature.
		request.ContentMD5 = aws.String(base64.StdEncoding.EncodeToString(sum[:]))
	}
	request.Body = io.NewSectionReader(content, 0, size)
	_, err := s.client.PutObject(ctx, request, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
	if isLockCode(errorCode(err)) {
		err = &LockedError{Names: []string{name}}
	}
	return s.describe(name, err)
}

// Open implements [objstore.Store]. It does not resume a download that breaks off.
func (s *Store) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	request := &s3.GetObjectInput{Bucket: &s.bucket, Key: s.key(name)}
	if length != objstore.ToEnd {
		request.Range = aws.String(fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	}
	object, err := s.client.GetObject(ctx, request)
	switch code := errorCode(err); {
	case code == "NoSuchKey":
		return nil, fmt.Errorf("%s/%s: %w", s, name, fs.ErrNotExist)
	case code == "InvalidObjectState":
		return nil, s.describe(name, objstore.ErrArchived)
	case code == "InvalidRange":
		return nil, s.describe(name, fmt.Errorf("the object ends before byte %d: %w", offset, io.ErrUnexpectedEOF))
	case err != nil:
		return nil, s.describe(name, err)
	case length != objstore.ToEnd:
		if err := checkRange(aws.ToString(object.ContentRange), offset, length); err != nil {
			_ = object.Body.Close() // it is only read
			return nil, s.describe(name, err)
		}
	}
	return &download{object.Body, length}, nil
}

// checkRange compares a Content-Range header with the request. A proxy may ignore the range and send the whole object.
func checkRange(header string, offset, length int64) error {
	if strings.HasPrefix(header, fmt.Sprintf("bytes %d-%d/", offset, offset+length-1)) {
		return nil
	}
	var first, last, size int64
	if _, err := fmt.Sscanf(header, "bytes %d-%d/%d", &first, &last, &size); err == nil && size < offset+length {
		return fmt.Errorf("the object has %d bytes, expected at least %d: %w", size, offset+length, io.ErrUnexpectedEOF)
	}
	return fmt.Errorf("requested %d bytes at %d, but the response has the range %q", length, offset, header)
}

var errBrokenDownload = errors.New("the connection closed during the download")

// download keeps a closed connection from looking like the end of the object.
type download struct {
	io.ReadCloser

	left int64 // negative = unknown
}

func (d *download) Read(b []byte) (int, error) {
	n, err := d.ReadCloser.Read(b)
	if d.left -= int64(n); errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) && d.left > 0 {
		err = errBrokenDownload
	}
	return n, err
}

// List implements [objstore.Store]. A directory bucket lists in no order, so its whole listing is sorted in memory.
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	if !s.isDirectoryBucket() {
		return s.listPages(ctx, prefix)
	}
	return func(yield func(objstore.Object, error) bool) {
		var all []objstore.Object
		for o, err := range s.listPages(ctx, prefix) {
			if err != nil {
				yield(o, err)
				return
			}
			all = append(all, o)
		}
		slices.SortFunc(all, func(a, b objstore.Object) int { return strings.Compare(a.Name, b.Name) })
		for _, o := range all {
			if !yield(o, nil) {
				return
			}
		}
	}
}

func (s *Store) listPages(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		pages := s3.NewListObjectsV2Paginator(s.client, &s3.ListObjectsV2Input{Bucket: &s.bucket, Prefix: s.key(prefix)},
			func(o *s3.ListObjectsV2PaginatorOptions) { o.StopOnDuplicateToken = true })
		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx)
			if err == nil && aws.ToBool(page.IsTruncated) && !pages.HasMorePages() {
				err = errors.New("the list of objects is truncated and has no new continuation token")
			}
			if err != nil {
				yield(objstore.Object{}, s.describe(prefix, err))
				return
			}
			for _, o := range page.Contents {
				name := strings.TrimPrefix(aws.ToString(o.Key), s.prefix)
				isFolder := name == "" || strings.HasSuffix(name, "/") // web consoles and some services create such keys
				archived := isArchiveClass(string(o.StorageClass))
				if !isFolder && !yield(objstore.Object{Name: name, Size: aws.ToInt64(o.Size), Archived: archived}, nil) {
					return
				}
			}
		}
	}
}

// errorCode returns the code of an error response, or "".
func errorCode(err error) string {
	if response, ok := errors.AsType[smithy.APIError](err); ok {
		return response.ErrorCode()
	}
	return ""
}

// describe adds the object to an error, if any.
func (s *Store) describe(name string, err error) error {
	if err == nil {
		return nil
	}
	if request, ok := errors.AsType[*smithy.OperationError](err); ok {
		err = fmt.Errorf("%s: %w", request.Operation(), rootCause(request.Err))
	}
	return fmt.Errorf("%s/%s: %w", s, name, err)
}

// rootCause shortens an error of the SDK. It drops the chain of causes, in which a missing token file would match fs.ErrNotExist.
func rootCause(err error) error {
	response, answered := errors.AsType[smithy.APIError](err)
	transport, unsent := errors.AsType[*url.Error](err)
	switch {
	case errors.Is(err, context.Canceled):
		return context.Canceled
	case errors.Is(err, errNoCredentials): // the other causes would be those of a credential provider
	case answered:
		return errors.New(strings.TrimSuffix(response.ErrorCode()+": "+response.ErrorMessage(), ": "))
	case unsent:
		err = transport.Err
	case errors.Is(err, context.DeadlineExceeded):
		return context.DeadlineExceeded
	}
	return errors.New(err.Error())
}
