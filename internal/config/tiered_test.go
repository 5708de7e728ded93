package config

import (
	"strings"
	"testing"
)

func TestTieredSettingsFromCode(t *testing.T) {
	for location, valid := range map[string]bool{
		"": true, "cold": true, "/mnt/cold": true, "s3://bucket": true, "s3://bucket/a b/": true,
		"s3://": false, "s3:/bucket": false, "S3://bucket": false, "gs://bucket": false, "s3://host:9000/bucket": false,
		"s3://bucket?region=x": false, "s3://key:secret@bucket": false,
	} {
		c := Default()
		c.Tiered.Location = location
		if err := c.Usable(); (err == nil) != valid || err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", location, err)
		}
	}
	c := Default()
	c.Tiered = Tiered{Location: "cold", UploadRate: 100}
	for _, key := range []string{"upload_rate", "requests", "read_timeout", "delete_delay"} {
		if err := c.Usable(); err == nil || !strings.Contains(err.Error(), "tiered."+key) {
			t.Errorf("%s: %v", key, err)
		}
	}
}
