package accesscmd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/cli/core"
)

// importFlags are those of the commands that read the output of Kafka's scripts.
type importFlags struct {
	File   string `arg:"" name:"file" help:"File with the script's output, or - for standard input."`
	DryRun bool   `name:"dry-run" help:"Check the file without changing anything."`
}

// maxImportWarnings is the number of warnings that an import prints one by one.
const maxImportWarnings = 10

// importParser reads the lines of a file.
type importParser interface {
	// parseLine gets each line that is neither empty nor a comment, without the white space around it.
	parseLine(number int, line string) error
	// finish checks the end of the file.
	finish() error
	warnings() []string
}

// read passes the whole file to a parser, before anything is changed.
func (f importFlags) read(inv *core.Invocation, p importParser) error {
	name, in := "standard input", io.Reader(inv.In)
	if f.File != "-" {
		file, err := os.Open(f.File)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // only read
		name, in = f.File, textfile.NewReader(file)
	}
	if err := parseImport(in, p); err != nil {
		return fmt.Errorf("%s: %w; nothing was imported", name, err)
	}
	warnings := p.warnings()
	for _, warning := range warnings[:min(len(warnings), maxImportWarnings)] {
		inv.Warn("%s", warning)
	}
	if len(warnings) > maxImportWarnings {
		inv.Warn("%d more warnings", len(warnings)-maxImportWarnings)
	}
	return nil
}

func parseImport(in io.Reader, p importParser) error {
	lines, number := bufio.NewScanner(in), 0
	for lines.Scan() {
		number++
		var err error
		if line := strings.TrimSpace(lines.Text()); !utf8.ValidString(line) {
			err = errors.New("not UTF-8")
		} else if line != "" && !strings.HasPrefix(line, "#") {
			err = p.parseLine(number, line)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return fmt.Errorf("line %d: longer than %d bytes", number+1, bufio.MaxScanTokenSize)
	} else if err != nil {
		return fmt.Errorf("line %d: %w", number+1, err)
	}
	return p.finish()
}
