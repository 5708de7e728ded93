package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

type schemaListCmd struct {
	Subject  string `arg:"" optional:"" name:"subject" help:"List this subject's versions, including deleted ones. Default: the latest version of each subject."`
	listMode `embed:""`
}

// Run prints a row for each version.
func (c *schemaListCmd) Run(inv *invocation) error {
	registry, err := inv.openRegistry()
	if err != nil {
		return err
	}
	defer registry.Close()
	var versions []*registryclient.Version
	if c.Subject == "" {
		versions, err = latestSchemas(inv, registry)
	} else {
		versions, err = registry.History(inv.ctx, c.Subject)
	}
	if err != nil {
		return schemaFailed(err, "list the schemas")
	}
	sheet, doc := output.Sheet{Header: []string{"Subject", "Version", "ID", "Type", "State"}, List: c.list()}, []schemaView{}
	for _, v := range versions {
		state := "active"
		if v.Deleted {
			state = "deleted"
		}
		sheet.Rows = append(sheet.Rows, []string{v.Subject, fmt.Sprint(v.Version), fmt.Sprint(v.ID), v.Type, state})
		doc = append(doc, summarizeSchema(v))
	}
	if sheet.Doc = doc; !sheet.List {
		sheet.None = "No subjects."
	}
	inv.out.Sheet(sheet)
	return nil
}

func latestSchemas(inv *invocation, registry *registryclient.Client) ([]*registryclient.Version, error) {
	subjects, err := registry.Subjects(inv.ctx)
	if err != nil {
		return nil, err
	}
	versions := make([]*registryclient.Version, len(subjects))
	readers, ctx := errgroup.WithContext(inv.ctx)
	readers.SetLimit(registryclient.MaxRequests)
	for i, subject := range subjects {
		readers.Go(func() (err error) {
			if versions[i], err = registry.Version(ctx, subject, registryclient.Latest); errors.Is(err, registryclient.ErrNotFound) {
				return nil // deleted in the meantime
			}
			return err
		})
	}
	err = readers.Wait()
	return slices.DeleteFunc(versions, func(v *registryclient.Version) bool { return v == nil }), err
}

type schemaGetCmd struct {
	Subject string  `arg:"" optional:"" name:"subject" help:"Subject, such as orders-value."`
	Number  *string `arg:"" optional:"" name:"version" help:"Version number. Default: latest."`
	ID      *int32  `name:"id" placeholder:"ID" help:"Print the schema with this id, in place of a subject's."`
}

// Run prints only the schema's text to a pipe, so that it can be saved and registered again.
func (c *schemaGetCmd) Run(inv *invocation) error {
	if (c.Subject == "") == (c.ID == nil) {
		return badUsage("expected either a subject or --id")
	}
	number, err := parseSchemaVersion(c.Number, registryclient.Latest)
	if err != nil {
		return err
	}
	registry, err := inv.openRegistry()
	if err != nil {
		return err
	}
	defer registry.Close()
	var v *registryclient.Version
	if c.ID != nil {
		v, err = registry.ByID(inv.ctx, *c.ID)
	} else {
		v, err = registry.Version(inv.ctx, c.Subject, number)
	}
	switch {
	case err != nil:
		return schemaFailed(err, "get the schema")
	case inv.out.JSON:
		doc := summarizeSchema(v)
		doc.Schema, doc.References, doc.Metadata, doc.RuleSet = v.Schema, v.References, v.Metadata, v.RuleSet
		inv.out.Document(doc)
	case interactive(inv.Stdout):
		inv.out.Line("%s", describeSchema(v))
	case !inv.out.Quiet:
		inv.out.Always(strings.TrimRight(v.Schema, "\n"))
	}
	return nil
}

func describeSchema(v *registryclient.Version) string {
	head := fmt.Sprintf("Schema %d (%s)", v.ID, v.Type)
	if v.Subject != "" {
		head += ", " + versionTitle(v.Subject, v.Version)
	}
	for _, ref := range v.References {
		head += fmt.Sprintf("\nReference %s: %s", ref.Name, versionTitle(ref.Subject, ref.Version))
	}
	text := strings.NewReplacer("\r\n", "\n", "\t", "  ").Replace(v.Schema)
	var indented bytes.Buffer
	if json.Indent(&indented, []byte(text), "", "  ") == nil {
		text = indented.String()
	}
	return head + "\n\n" + strings.TrimSpace(text)
}

type schemaStatusCmd struct{}

// Run prints the status.
func (c *schemaStatusCmd) Run(inv *invocation) error {
	registry, err := inv.openRegistry()
	if err != nil {
		return err
	}
	defer registry.Close()
	s, err := registry.Status(inv.ctx)
	if errors.Is(err, registryclient.ErrNotFound) {
		return errors.New("only Whippet's built-in schema registry has a status, and the URL is that of another server")
	} else if err != nil {
		return schemaFailed(err, "get the registry's status")
	}
	writable := "yes"
	if !s.Writable {
		writable = "no"
	}
	inv.out.Details("Property", "Value", [][]string{
		{"Subjects", fmt.Sprint(s.Subjects)}, {"Schemas", fmt.Sprint(s.Schemas)}, {"Highest ID", fmt.Sprint(s.HighestID)},
		{"Log size", units.Size(s.LogBytes)}, {"Writable", writable},
	}, s)
	if !s.Writable {
		inv.out.Line("Not writable: %s", s.Reason)
	}
	for _, warning := range s.Warnings {
		inv.out.Line("Warning: %s", warning)
	}
	return nil
}
