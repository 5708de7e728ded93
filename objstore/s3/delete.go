package s3

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// maxDeletes is S3's limit of keys in one request.
const maxDeletes = 1000

// LockedError means that a bucket lock or a hold forbids replacing or deleting objects, as in the stores of Cloudflare and Google.
// S3's Object Lock refuses neither request, but keeps the former version; see [ObjectInfo].
type LockedError struct {
	// Names are the locked objects. [Store.Delete] has deleted all others.
	Names []string
}

func (e *LockedError) Error() string {
	return "the bucket's lock or retention policy protects the object"
}

// isLockCode recognizes the error codes of Cloudflare and Google.
func isLockCode(code string) bool {
	return code == "ObjectLockedByBucketPolicy" || code == "RetentionPolicyNotMet" || code == "ObjectUnderActiveHold"
}

// Delete implements [objstore.Store]. It continues past locked objects, and then returns a [LockedError].
func (s *Store) Delete(ctx context.Context, names []string) error {
	var locked []string
	for batch := range slices.Chunk(names, maxDeletes) {
		refused, err := s.deleteBatch(ctx, batch)
		if err != nil {
			return err
		}
		locked = append(locked, refused...)
	}
	if len(locked) > 0 {
		return s.describe(locked[0], &LockedError{Names: locked})
	}
	return nil
}

func (s *Store) deleteBatch(ctx context.Context, names []string) (locked []string, err error) {
	request := &s3.DeleteObjectsInput{Bucket: &s.bucket, Delete: &types.Delete{Quiet: aws.Bool(true)}}
	nameOfKey := map[string]string{}
	for _, name := range names {
		request.Delete.Objects = append(request.Delete.Objects, types.ObjectIdentifier{Key: s.key(name)})
		nameOfKey[*s.key(name)] = name
	}
	// Older services require Content-MD5, which the SDK does not send by itself.
	result, err := s.client.DeleteObjects(ctx, request, s3.WithAPIOptions(smithyhttp.AddContentChecksumMiddleware))
	if code := errorCode(err); code == "NotImplemented" || code == "InvalidRequest" || isLockCode(code) {
		return s.deleteEach(ctx, names) // InvalidRequest may refuse two checksums
	}
	if err != nil {
		return nil, s.describe(names[0], err)
	}
	var failed []string
	for _, e := range result.Errors { // the status is 200 even if all have failed, so the SDK retries none
		name, requested := nameOfKey[aws.ToString(e.Key)]
		switch code := aws.ToString(e.Code); {
		case code == "NoSuchKey":
		case code == "AccessDenied" || !requested:
			return nil, fmt.Errorf("s3://%s/%s: DeleteObjects: %s: %s", s.bucket, aws.ToString(e.Key), code, aws.ToString(e.Message))
		case isLockCode(code):
			locked = append(locked, name)
		default:
			failed = append(failed, name)
		}
	}
	refused, err := s.deleteEach(ctx, failed)
	return append(locked, refused...), err
}

func (s *Store) deleteEach(ctx context.Context, names []string) (locked []string, err error) {
	for _, name := range names {
		_, err := s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.bucket, Key: s.key(name)})
		switch code := errorCode(err); {
		case isLockCode(code):
			locked = append(locked, name)
		case err != nil && code != "NoSuchKey":
			return nil, s.describe(name, err)
		}
	}
	return locked, nil
}
