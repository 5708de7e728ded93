package s3

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// ObjectInfo describes an object.
type ObjectInfo struct {
	Modified time.Time
	// Age is the time since Modified by the service's clock, which may differ from the local one. It is 0 if that time is unknown.
	Age time.Duration
	// Versioned means that a deletion only hides the object, and frees no space.
	Versioned bool
	// Locked means that a retention period or a legal hold protects it. S3 reports that only with the permissions s3:GetObjectRetention
	// and s3:GetObjectLegalHold.
	Locked bool
	// Archived means that it is in an archive storage class, or in an archive tier of Intelligent-Tiering, which a listing does not show.
	Archived bool
	// Expires is when a lifecycle rule will delete it. It is zero if the service announces no such time.
	Expires time.Time
}

// Stat describes an object. The error matches [fs.ErrNotExist] if the object or the bucket is missing: the response does not tell which.
// It matches [fs.ErrPermission] if the request was denied.
func (s *Store) Stat(ctx context.Context, name string) (ObjectInfo, error) {
	head, err := s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: s.key(name)})
	if code := errorCode(err); code == "NotFound" || code == "NoSuchKey" {
		return ObjectInfo{}, fmt.Errorf("%s/%s: %w", s, name, fs.ErrNotExist)
	}
	if errorCode(err) == "Forbidden" {
		return ObjectInfo{}, s.describe(name, fs.ErrPermission)
	}
	if err != nil {
		return ObjectInfo{}, s.describe(name, err)
	}
	version := aws.ToString(head.VersionId)
	retained := aws.ToTime(head.ObjectLockRetainUntilDate).After(time.Now())
	return ObjectInfo{
		Modified:  aws.ToTime(head.LastModified),
		Age:       ageOf(head),
		Versioned: version != "" && version != "null",
		Locked:    retained || head.ObjectLockLegalHoldStatus == types.ObjectLockLegalHoldStatusOn,
		Archived:  head.ArchiveStatus != "" || isArchiveClass(string(head.StorageClass)),
		Expires:   expiryOf(head),
	}, nil
}

func ageOf(head *s3.HeadObjectOutput) time.Duration {
	now, ok := awsmiddleware.GetServerTime(head.ResultMetadata)
	if !ok || head.LastModified == nil {
		return 0
	}
	return now.Sub(*head.LastModified)
}

func isArchiveClass(class string) bool {
	return class == string(types.StorageClassGlacier) || class == string(types.StorageClassDeepArchive)
}

// expiryOf reads the header x-amz-expiration, which has the form expiry-date="DATE", rule-id="ID", or Google's, which is only a date.
func expiryOf(head *s3.HeadObjectOutput) time.Time {
	_, date, _ := strings.Cut(aws.ToString(head.Expiration), `expiry-date="`)
	date, _, _ = strings.Cut(date, `"`)
	response, ok := awsmiddleware.GetRawResponse(head.ResultMetadata).(*smithyhttp.Response)
	if ok && date == "" {
		date = response.Header.Get("X-Goog-Expiration")
	}
	expires, _ := http.ParseTime(date) // zero if there is no date
	return expires
}
