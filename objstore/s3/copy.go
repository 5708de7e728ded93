package s3

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/whippetmq/whippet/objstore"
)

var _ objstore.Copier = (*Store)(nil)

// Copy implements [objstore.Copier] for a source at the same endpoint.
func (s *Store) Copy(ctx context.Context, name string, source objstore.Store, sourceName string) error {
	from, ok := source.(*Store)
	if !ok || aws.ToString(from.client.Options().BaseEndpoint) != aws.ToString(s.client.Options().BaseEndpoint) {
		return errors.ErrUnsupported
	}
	path := strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(from.bucket + "/" + *from.key(sourceName)))
	_, err := s.client.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &s.bucket, Key: s.key(name), CopySource: &path})
	if errorCode(err) == "NotImplemented" {
		return errors.ErrUnsupported
	}
	return s.describe(name, err)
}
