package clustercmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

// SnapshotCmd fetches an archive of diagnostic files.
type SnapshotCmd struct {
	Compression string   `name:"compression" short:"c" enum:"stored,deflated,bzip2,zstd,lzma,xz" default:"deflated" help:"Compression method: stored, deflated, bzip2, zstd, lzma or xz (${default})."`
	Types       []string `name:"snapshot-types" short:"s" placeholder:"TYPE,..." enum:"filesystem_overview,process_list,resource_usage,test,server_logs,server_config,all" default:"all" help:"What to include: filesystem_overview, process_list, resource_usage, test, server_logs, server_config or all (${default})."`
	More        []string `arg:"" optional:"" name:"types" help:"Additional values for --snapshot-types."`
	Dir         string   `name:"out-dir" short:"o" default:"." placeholder:"DIR" help:"Output directory (${default})."`
}

// Run writes the archive.
func (c *SnapshotCmd) Run(inv *core.Invocation) error {
	compression := map[string]wire.SnapshotCompression{
		"stored": wire.SnapshotStored, "deflated": wire.SnapshotDeflated, "bzip2": wire.SnapshotBzip2,
		"zstd": wire.SnapshotZstd, "lzma": wire.SnapshotLzma, "xz": wire.SnapshotXz,
	}[c.Compression]
	byName := map[string]wire.SnapshotType{
		"filesystem_overview": wire.SnapshotFilesystemOverview, "process_list": wire.SnapshotProcessList,
		"resource_usage": wire.SnapshotResourceUsage, "test": wire.SnapshotTest, "server_logs": wire.SnapshotServerLogs,
		"server_config": wire.SnapshotServerConfig, "all": wire.SnapshotAll,
	}
	if len(c.More) > 0 && !inv.Given["snapshot-types"] {
		c.Types = nil
	}
	var types []wire.SnapshotType
	for _, name := range append(c.Types, c.More...) {
		t := byName[name]
		if t == 0 {
			return core.BadUsage("unknown snapshot type %q", name)
		}
		types = append(types, t)
	}
	inv.Out.Executing("snapshot command")
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	zip, err := conn.Snapshot(inv.Ctx, compression, types...)
	if errors.Is(err, wire.ErrFeatureUnavailable) {
		return fmt.Errorf("the server does not support --compression %s: use deflated or stored", c.Compression)
	}
	if err != nil {
		return core.Failed(err, "fetch a snapshot")
	}
	path := filepath.Join(c.Dir, "snapshot_"+time.Now().Format("20060102_150405")+".zip")
	if err := os.WriteFile(path, zip, 0o600); err != nil { // it may hold the server's configuration
		return fmt.Errorf("write the snapshot: %w", err)
	}
	inv.Out.Details("Property", "Value", [][]string{{"File Path", path}, {"File Size (bytes)", strconv.Itoa(len(zip))}},
		map[string]any{"file": path, "size": len(zip)})
	return nil
}
