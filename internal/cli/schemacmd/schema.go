package schemacmd

import "github.com/whippetmq/whippet/internal/clients/registryclient"

type Cmd struct {
	List     schemaListCmd     `cmd:"" name:"list" help:"List the subjects, or the versions of one."`
	Get      schemaGetCmd      `cmd:"" name:"get" help:"Print a schema."`
	Register schemaRegisterCmd `cmd:"" name:"register" help:"Add a schema to a subject, unless it is there."`
	Check    schemaCheckCmd    `cmd:"" name:"check" help:"Check that a schema is compatible with a subject, without registering it."`
	Delete   schemaDeleteCmd   `cmd:"" name:"delete" help:"Delete a subject or one of its versions."`
	Copy     schemaCopyCmd     `cmd:"" name:"copy" help:"Copy all schemas to another registry, with equal ids."`
	Status   schemaStatusCmd   `cmd:"" name:"status" help:"Show the size and the problems of the built-in registry."`
}

// Help says which registry the commands use.
func (c *Cmd) Help() string {
	return "Uses the cluster's built-in registry with the cluster's login, unless --schema-registry-url names another."
}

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
