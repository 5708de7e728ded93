package schemacmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/serde"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

// schemaFileArgs name a schema file and the subject that it is meant for.
type schemaFileArgs struct {
	Subject    string   `arg:"" name:"subject" help:"Subject, such as orders-value for the values of the topic orders."`
	File       string   `arg:"" name:"file" help:"Schema file, or - for standard input."`
	Type       string   `name:"type" placeholder:"TYPE" help:"avro, protobuf or json. Default: by the extension .avsc, .proto or .json."`
	References []string `name:"reference" sep:"none" placeholder:"NAME=SUBJECT[:VERSION]" help:"A registered schema that the file uses under NAME: an Avro type, a Protobuf import or a JSON reference. Repeatable."`
}

// schemaTypes maps the values of --type, and the extensions of files, to the registry's types.
var schemaTypes = map[string]string{"avro": "AVRO", "avsc": "AVRO", "protobuf": "PROTOBUF", "proto": "PROTOBUF", "json": "JSON"}

// maxSchemaFile keeps a file that was named by mistake out of memory. Registries have lower limits.
const maxSchemaFile = 16 << 20

func (a *schemaFileArgs) load(inv *core.Invocation) (v *registryclient.Version, err error) {
	kind := cmp.Or(a.Type, strings.TrimPrefix(filepath.Ext(a.File), "."))
	v = &registryclient.Version{Subject: a.Subject, Type: schemaTypes[strings.ToLower(kind)]}
	switch {
	case a.Subject == "":
		return nil, serde.ErrEmptySubject
	case v.Type == "" && a.Type != "":
		return nil, core.BadUsage("--type %q must be avro, protobuf or json", a.Type)
	case v.Type == "":
		return nil, core.BadUsage("cannot tell the type of %s: pass --type avro, protobuf or json", a.fileName())
	}
	for _, text := range a.References {
		name, target, _ := strings.Cut(text, "=")
		subject, version := serde.CutSchemaVersion(target)
		if name == "" || subject == "" {
			return nil, core.BadUsage("--reference %q is not NAME=SUBJECT[:VERSION]", text)
		}
		v.References = append(v.References, registryclient.Reference{Name: name, Subject: subject, Version: version})
	}
	if v.Schema, err = a.read(inv); err != nil {
		return nil, core.Failed(err, "read %s", a.fileName())
	}
	return v, nil
}

func (a *schemaFileArgs) fileName() string {
	if a.File == "-" {
		return "standard input"
	}
	return a.File
}

var namedAvroType = regexp.MustCompile(`"type"\s*:\s*"(record|enum|fixed)"`)

// typeHint explains the likely failure of an Avro schema whose file has the extension .json.
func (a *schemaFileArgs) typeHint(v *registryclient.Version) string {
	if a.Type != "" || v.Type != schemaTypes["json"] || !namedAvroType.MatchString(v.Schema) {
		return ""
	}
	return " by its extension; for Avro, pass --type avro"
}

func (a *schemaFileArgs) read(inv *core.Invocation) (string, error) {
	in := io.Reader(inv.In)
	if a.File != "-" {
		file, err := os.Open(a.File)
		if err != nil {
			return "", errors.Unwrap(err) // without the name
		}
		defer func() { _ = file.Close() }() // only read
		in = file
	}
	text, err := io.ReadAll(io.LimitReader(in, maxSchemaFile+1))
	if len(text) > maxSchemaFile {
		return "", fmt.Errorf("it exceeds %d MiB", maxSchemaFile>>20)
	}
	if err == nil {
		text, err = textfile.Decode(text)
	}
	switch {
	case err != nil:
		return "", err
	case !utf8.Valid(text): // the request would replace the bytes
		return "", errors.New("it is not UTF-8: save it as UTF-8")
	case strings.TrimSpace(string(text)) == "":
		return "", errors.New("it is empty")
	}
	return strings.ReplaceAll(string(text), "\r\n", "\n"), nil
}

type schemaRegisterCmd struct {
	schemaFileArgs `embed:""`
}

// Run registers the schema, and reads its version back.
func (c *schemaRegisterCmd) Run(inv *core.Invocation) error {
	schema, err := c.load(inv)
	if err != nil {
		return err
	}
	registry, err := serde.OpenRegistry(inv)
	if err != nil {
		return err
	}
	defer registry.Close()
	if err := registry.Register(inv.Ctx, schema); err != nil {
		return serde.SchemaFailed(err, "register %s (%s%s)", c.fileName(), schema.Type, c.typeHint(schema))
	}
	v, err := registry.Find(inv.Ctx, c.Subject, schema, false)
	if err != nil {
		return serde.SchemaFailed(err, "read back the registered schema")
	}
	inv.Out.Done(summarizeSchema(v), "Registered as %s, with id %d", serde.VersionTitle(c.Subject, v.Version), v.ID)
	return nil
}

type schemaCheckCmd struct {
	schemaFileArgs `embed:""`
}

// Help describes the exit codes.
func (c *schemaCheckCmd) Help() string {
	return `Applies the subject's compatibility level. Any valid schema is compatible with a subject that has no versions.

Exits with 0 if the schema is compatible, 1 if it is incompatible or invalid, and 2 if it could not be checked.`
}

// Run prints the verdict. See failureCode for the exit code of its errors.
func (c *schemaCheckCmd) Run(inv *core.Invocation) error {
	schema, err := c.load(inv)
	if err != nil {
		return err
	}
	registry, err := serde.OpenRegistry(inv)
	if err != nil {
		return err
	}
	defer registry.Close()
	reasons, err := registry.Check(inv.Ctx, schema)
	if err != nil {
		return serde.SchemaFailed(err, "check %s", c.fileName())
	}
	versions, err := registry.Versions(inv.Ctx, c.Subject)
	if err != nil && !errors.Is(err, registryclient.ErrNotFound) {
		return serde.SchemaFailed(err, "list the versions of %s", c.Subject)
	}
	doc := struct {
		Subject    string   `json:"subject"`
		Versions   []int    `json:"versions"`
		Compatible bool     `json:"compatible"`
		Reasons    []string `json:"reasons"`
	}{c.Subject, versions, len(reasons) == 0, append([]string{}, reasons...)}
	switch {
	case !doc.Compatible:
		inv.Out.Done(doc, "%s (%s%s) is not compatible with %s:\n  %s",
			c.fileName(), schema.Type, c.typeHint(schema), c.Subject, strings.Join(reasons, "\n  "))
		return core.ErrNegative
	case len(versions) == 0: // perhaps a misspelled subject
		inv.Out.Done(doc, "%s is valid; %s has no versions to compare it with", c.fileName(), c.Subject)
	default:
		inv.Out.Done(doc, "%s is compatible with %s", c.fileName(), c.Subject)
	}
	return nil
}
