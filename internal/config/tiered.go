package config

import (
	"cmp"
	"strings"
	"time"
)

// Tiered configures tiered storage.
type Tiered struct {
	// Location is s3://BUCKET/PREFIX, or a directory that is relative to Path unless it is absolute; empty = none.
	Location string
	// UploadRate limits the bytes per second that the node uploads; 0 = unlimited.
	UploadRate ByteSize
	// Requests limits the node's concurrent downloads.
	Requests    int64
	ReadTimeout time.Duration
	// DeleteDelay is how long an object that is no longer needed stays in the store, at least.
	DeleteDelay time.Duration
	// RecoveryInterval is how often a recovery point records committed offsets; 0 = every ten minutes.
	RecoveryInterval time.Duration
	// RecoveryCredentials puts password hashes and access tokens into recovery points even without encryption.
	RecoveryCredentials bool
}

// InS3 reports whether the location is a bucket.
func (t Tiered) InS3() bool { return strings.HasPrefix(t.Location, "s3://") }

func tieredKeys() []key {
	location := rule[string]{"s3://BUCKET/PREFIX, or a directory", validLocation}
	const rates = "0 for unlimited, or a size of at least 64 KiB"
	rate := rule[ByteSize]{rates, func(rate ByteSize) bool { return rate == 0 || rate >= 64<<10 && rate <= 1<<50 }}
	return []key{
		str("tiered.location", location.takes, func(c *Config) *string { return &c.Tiered.Location }, location),
		row("tiered.upload_rate", rates, toSize, func(b ByteSize) any { return b.String() },
			func(c *Config) *ByteSize { return &c.Tiered.UploadRate }, rate),
		num("tiered.requests", func(c *Config) *int64 { return &c.Tiered.Requests }, 1, 1024),
		dur("tiered.read_timeout", func(c *Config) *time.Duration { return &c.Tiered.ReadTimeout }, above()),
		dur("tiered.delete_delay", func(c *Config) *time.Duration { return &c.Tiered.DeleteDelay }, atLeast(time.Second)),
		dur("tiered.recovery_interval", func(c *Config) *time.Duration { return &c.Tiered.RecoveryInterval }, atLeast(time.Second)),
		flag("tiered.recovery_credentials", func(c *Config) *bool { return &c.Tiered.RecoveryCredentials }),
	}
}

// validLocation refuses other URLs and misspelled ones, which would otherwise name a directory.
func validLocation(location string) bool {
	if rest, ok := strings.CutPrefix(location, "s3://"); ok {
		bucket, _, _ := strings.Cut(rest, "/")
		return bucket != "" && !strings.ContainsAny(bucket, "@: ") && !strings.Contains(rest, "?")
	}
	return !strings.Contains(location, "://") && !strings.HasPrefix(strings.ToLower(location), "s3:")
}

// unusableTiered applies the rules of the keys to values that were set in code.
func (c *Config) unusableTiered() (problems []*Problem) {
	if c.Tiered == (Tiered{}) { // a program from before these keys may have built its configuration without the defaults
		return nil
	}
	scratch, given := Config{}, Config{Tiered: c.Tiered}
	given.Tiered.RecoveryInterval = cmp.Or(c.Tiered.RecoveryInterval, time.Second) // older programs do not set it
	for _, k := range tieredKeys() {
		if value := k.get(&given); k.set(&scratch, value) != nil {
			problems = append(problems, &Problem{Key: k.path, Given: show(redact(k.path, value)), Takes: "expected " + k.takes})
		}
	}
	return problems
}
