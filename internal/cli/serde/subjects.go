package serde

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

var ErrEmptySubject = core.BadUsage("the subject must not be empty")

// ParseSchemaVersion returns omitted for an argument that is not given.
func ParseSchemaVersion(text *string, omitted int) (int, error) {
	if text == nil {
		return omitted, nil
	}
	if core.SameKeyword(*text, "latest") {
		return registryclient.Latest, nil
	}
	n, err := strconv.ParseUint(*text, 10, 31)
	if err != nil || n == 0 {
		return 0, core.BadUsage("the version %q must be a positive number or latest", *text)
	}
	return int(n), nil
}

// CutSchemaVersion splits SUBJECT[:VERSION]. A subject may contain colons.
func CutSchemaVersion(text string) (subject string, version int) {
	if at := strings.LastIndexByte(text, ':'); at >= 0 {
		if version, err := ParseSchemaVersion(new(text[at+1:]), 0); err == nil {
			return text[:at], version
		}
	}
	return text, registryclient.Latest
}

func VersionTitle(subject string, version int) string {
	if version > 0 {
		return fmt.Sprintf("version %d of %s", version, subject)
	}
	return "subject " + subject
}

// SchemaFailed is like failed for a request to a registry. It has the registry's whole reason, and advice.
func SchemaFailed(err error, format string, args ...any) error {
	text := core.Failed(err, format, args...).Error()
	refusal, refused := errors.AsType[*registryclient.Refusal](err)
	switch {
	case errors.Is(err, registryclient.ErrCredentials):
		return core.WithAdvice(text, "With a URL, the cluster's login is not used. Pass --schema-registry-username and "+
			"--schema-registry-password, or --schema-registry-token.")
	case !refused:
		return core.Failed(err, format, args...)
	case refusal.Code < 1000 && errors.Is(err, registryclient.ErrNotFound): // the code for a missing object has five digits
		return core.WithAdvice(text, "The server does not know this request. Check the registry's URL.")
	}
	text = strings.Replace(text, refusal.Error(), refusal.Message, 1)
	if errors.Is(err, registryclient.ErrNotFound) {
		return core.WithAdvice(text, `Run "whippet schema list" to see what exists.`)
	}
	return errors.New(text)
}
