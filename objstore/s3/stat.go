package s3

import (
	"context"
	"fmt"
	"io/fs"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// ObjectInfo describes an object.
type ObjectInfo struct {
	Modified time.Time
	// Versioned means that a deletion only hides the object, and frees no space.
	Versioned bool
	// Locked means that a retention period or a legal hold protects it. S3 reports that only with the permissions s3:GetObjectRetention
	// and s3:GetObjectLegalHold.
	Locked bool
}

// Stat describes an object. The error matches [fs.ErrNotExist] if the object or the bucket is missing: the response does not tell which.
func (s *Store) Stat(ctx context.Context, name string) (ObjectInfo, error) {
	head, err := s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: s.key(name)})
	if code := errorCode(err); code == "NotFound" || code == "NoSuchKey" {
		return ObjectInfo{}, fmt.Errorf("%s/%s: %w", s, name, fs.ErrNotExist)
	}
	if err != nil {
		return ObjectInfo{}, s.describe(name, err)
	}
	version := aws.ToString(head.VersionId)
	retained := aws.ToTime(head.ObjectLockRetainUntilDate).After(time.Now())
	return ObjectInfo{
		Modified:  aws.ToTime(head.LastModified),
		Versioned: version != "" && version != "null",
		Locked:    retained || head.ObjectLockLegalHoldStatus == types.ObjectLockLegalHoldStatusOn,
	}, nil
}
