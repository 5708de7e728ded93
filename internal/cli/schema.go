package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

type schemaCmd struct {
	List     schemaListCmd     `cmd:"" name:"list" help:"List the subjects, or the versions of one."`
	Get      schemaGetCmd      `cmd:"" name:"get" help:"Print a schema."`
	Register schemaRegisterCmd `cmd:"" name:"register" help:"Add a schema to a subject, unless it is there."`
	Check    schemaCheckCmd    `cmd:"" name:"check" help:"Check that a schema is compatible with a subject, without registering it."`
	Delete   schemaDeleteCmd   `cmd:"" name:"delete" help:"Delete a subject or one of its versions."`
	Copy     schemaCopyCmd     `cmd:"" name:"copy" help:"Copy all schemas to another registry, with equal ids."`
	Status   schemaStatusCmd   `cmd:"" name:"status" help:"Show the size and the problems of the built-in registry."`
}

// Help says which registry the commands use.
func (c *schemaCmd) Help() string {
	return "Uses the cluster's built-in registry with the cluster's login, unless --schema-registry-url names another."
}

var errEmptySubject = badUsage("the subject must not be empty")

// schemaView is the JSON form of a version.
type schemaView struct {
	Subject    string                     `json:"subject,omitempty"`
	Version    int                        `json:"version,omitempty"`
	ID         int32                      `json:"id"`
	Type       string                     `json:"type"`
	Deleted    bool                       `json:"deleted,omitempty"`
	Schema     string                     `json:"schema,omitempty"`
	References []registryclient.Reference `json:"references,omitempty"`
	Metadata   map[string]any             `json:"metadata,omitempty"`
	RuleSet    map[string]any             `json:"rule_set,omitempty"`
}

// summarizeSchema leaves out the content.
func summarizeSchema(v *registryclient.Version) schemaView {
	return schemaView{Subject: v.Subject, Version: v.Version, ID: v.ID, Type: v.Type, Deleted: v.Deleted}
}

// parseSchemaVersion returns omitted for an argument that is not given.
func parseSchemaVersion(text *string, omitted int) (int, error) {
	if text == nil {
		return omitted, nil
	}
	if sameKeyword(*text, "latest") {
		return registryclient.Latest, nil
	}
	n, err := strconv.ParseUint(*text, 10, 31)
	if err != nil || n == 0 {
		return 0, badUsage("the version %q must be a positive number or latest", *text)
	}
	return int(n), nil
}

// cutSchemaVersion splits SUBJECT[:VERSION]. A subject may contain colons.
func cutSchemaVersion(text string) (subject string, version int) {
	if at := strings.LastIndexByte(text, ':'); at >= 0 {
		if version, err := parseSchemaVersion(new(text[at+1:]), 0); err == nil {
			return text[:at], version
		}
	}
	return text, registryclient.Latest
}

func versionTitle(subject string, version int) string {
	if version > 0 {
		return fmt.Sprintf("version %d of %s", version, subject)
	}
	return "subject " + subject
}

// schemaFailed is like failed for a request to a registry. It has the registry's whole reason, and advice.
func schemaFailed(err error, format string, args ...any) error {
	text := failed(err, format, args...).Error()
	refusal, refused := errors.AsType[*registryclient.Refusal](err)
	switch {
	case errors.Is(err, registryclient.ErrCredentials):
		return &advisedError{text, "With a URL, the cluster's login is not used. Pass --schema-registry-username and " +
			"--schema-registry-password, or --schema-registry-token."}
	case !refused:
		return failed(err, format, args...)
	case refusal.Code < 1000 && errors.Is(err, registryclient.ErrNotFound): // the code for a missing object has five digits
		return &advisedError{text, "The server does not know this request. Check the registry's URL."}
	}
	text = strings.Replace(text, refusal.Error(), refusal.Message, 1)
	if errors.Is(err, registryclient.ErrNotFound) {
		return &advisedError{text, `Run "whippet schema list" to see what exists.`}
	}
	return errors.New(text)
}
