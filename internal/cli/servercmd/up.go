package servercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/apply"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

// UpCmd starts a working server, or a cluster of them, and says how to use it. Each node is a process of its own, which
// does not depend on this one living: when it dies, its nodes go on.
type UpCmd struct {
	Asked     *int   `name:"nodes" placeholder:"N" help:"Number of nodes, each in its own process; a larger number than last time adds nodes. Default: the number in the data directory, or 1."`
	Data      string `name:"data" default:"local_data" placeholder:"DIR" help:"Data directory (${default}, or /data in the container image)."`
	BasePort  uint16 `name:"base-port" default:"8090" placeholder:"P" help:"TCP port P of the first node (${default}); 0 picks a free one. Of N founding nodes, node i uses P+i for clients and P+N+i for replication; nodes added later use free ports. A single node keeps the default HTTP, QUIC and WebSocket ports if they are free."`
	ReadyFile string `name:"ready-file" placeholder:"F" help:"Write the nodes' addresses to F as JSON when all are ready."`

	Host          string   `name:"host" placeholder:"IP" help:"Interface of a single node's Kafka, HTTP and TCP listeners. Anyone who can reach it has full access. Default: 127.0.0.1, or 0.0.0.0 in the container image."`
	Listen        []string `name:"listen" placeholder:"[NAME://]HOST:PORT" help:"Kafka listeners of a single node; several need names. Default: port 9092 of --host."`
	Advertise     []string `name:"advertise" xor:"advertise" placeholder:"[NAME://]HOST:PORT" help:"Address that each Kafka listener tells its clients, such as localhost:29092 for a mapped port."`
	AdvertiseFile string   `name:"advertise-file" xor:"advertise" placeholder:"F" help:"Wait until F contains the value of --advertise, for a port that is known only after the container has started."`

	WithRegistry bool `name:"with-schema-registry" help:"Start the built-in schema registry, on port 8081, and for further nodes on the next ports except Kafka Connect's 8083. With another --base-port, it takes free ports."`

	WriteCaching bool `name:"write-caching" help:"Give new topics write.caching=true, so that writes are not flushed. A power failure can then lose acknowledged records."`

	Apply string `name:"apply" placeholder:"FILE" help:"Run \"whippet apply FILE\" before reporting that the nodes are ready."`

	Nodes int `kong:"-"` // how many there will be

	file *apply.File // of --apply, or nil

	customPassword bool   // root has another one than core.LocalPassword
	cliFlags       string // what a command in the same shell needs to reach the nodes, after a space

	registryPorts []int // by node; nil without --with-schema-registry

	founders int               // of the cluster; 0 = it began as a standalone node, or is one
	growth   *localnode.Growth // nil = the nodes are the founders, or there is one standalone node
}

// prepareSettings creates the directories that the nodes share, and returns lines of their configuration.
func (c *UpCmd) prepareSettings() (string, error) {
	settings := fmt.Sprintf("http.web_ui = true\nkafka.anonymous_admin = true\nkafka.anonymous_user = %q", core.LocalUser)
	if c.WriteCaching {
		settings += "\ncluster.default_write_caching = true"
	}
	for _, shared := range []struct{ key, name string }{{"mirror.profiles_dir", "mirrors"}, {"tiered.location", "tiered"}} {
		dir, err := makeSubdirectory(c.Data, shared.name)
		if err != nil {
			return "", err
		}
		settings += fmt.Sprintf("\n%s = %q", shared.key, dir)
	}
	return settings, nil
}

// entrances tells where a single node can be reached, and by whom.
func (c *UpCmd) entrances(up *config.Up, info NodeInfo) string {
	text := kafkaBootstrap(info)
	for _, l := range up.Config.Kafka.Listeners {
		text += fmt.Sprintf("\nKafka listener %s: %s", l.Name, cmp.Or(strings.Join(l.Advertised, ","), l.Address))
	}
	text += registryLine(info) + "\n" + c.console(&info)
	if up.Exposed() {
		text += "\n\nThis development broker is open to anyone who can reach its ports."
	}
	return text
}

// console says where it is.
func (c *UpCmd) console(n *NodeInfo) string {
	if n.HTTP == "" {
		return "The console is unavailable: another process is using the HTTP port."
	}
	if c.customPassword {
		return fmt.Sprintf("Console: http://%s/ui", n.HTTP)
	}
	return fmt.Sprintf("Console: http://%s/ui (user %s, password %s)", n.HTTP, core.LocalUser, core.LocalPassword)
}

// kafkaBootstrap tells Kafka clients where to connect.
func kafkaBootstrap(nodes ...NodeInfo) string {
	addresses := make([]string, len(nodes))
	for i, n := range nodes {
		addresses[i] = n.Kafka
	}
	return "Kafka bootstrap servers: " + strings.Join(addresses, ",") + " (no login needed)"
}

// connectionStrings tells the other clients where to connect. Those of Iggy take only their own scheme, and one address.
func connectionStrings(addresses ...string) string {
	return fmt.Sprintf("Connection string: whippet://%s:%s@%s\nFor Iggy's clients: iggy://%[1]s:%[2]s@%[4]s",
		core.LocalUser, core.LocalPassword, strings.Join(addresses, ","), addresses[0])
}

// ReadyDocument is the ready file of up.
type ReadyDocument struct {
	Nodes []NodeInfo `json:"nodes"`
}

// Run starts the nodes and waits for Ctrl-C.
func (c *UpCmd) Run(inv *core.Invocation) error {
	if err := c.checkFlags(); err != nil {
		return err
	}
	if err := c.loadFile(inv); err != nil {
		return err
	}
	if config.RunsInImage() {
		return c.runInImage(inv)
	}
	if err := c.checkNodes(inv); err != nil {
		return err
	}
	if err := c.removeReadyFile(); err != nil { // that of a run that is still active stays, because checkNodes has rejected this run
		return err
	}
	kafkaPorts, release, err := localnode.KafkaPorts(c.BasePort, c.nextNumber())
	if err != nil {
		return err
	}
	defer release()
	releaseRegistry, err := c.reserveRegistryPorts(inv)
	if err != nil {
		return err
	}
	defer releaseRegistry()
	up, err := c.load(inv, kafkaPorts[0])
	if err != nil {
		return err
	}
	printReport(inv.Stderr, up.Report)
	exe, err := c.executable()
	if err != nil {
		return err
	}
	if c.Listen == nil && c.BasePort == localnode.DefaultBasePort && kafkaPorts[0] != localnode.DefaultKafkaPort {
		_, _ = fmt.Fprintf(inv.Stderr, "Warning: Kafka's default port is in use; using port %d instead.\n", kafkaPorts[0])
	}
	settings, err := c.prepareSettings()
	if err != nil {
		return err
	}
	flags, err := c.shareVariables(up)
	if err != nil {
		return err
	}
	if c.clustered() {
		return c.cluster(inv, localnode.ClusterConfig{
			Executable: exe, KafkaPorts: kafkaPorts, Settings: settings, Flags: func(node int) []string { return flags[node] },
		})
	}
	node, err := startWithConsole(inv.Ctx, localnode.Config{
		Executable: exe, Dir: c.Data, Name: localnode.NodeName(0), Address: up.Config.TCP.Address, HTTP: httpAddress(up.Config.HTTP.Address),
		Settings: settings + "\n" + up.KafkaListeners(), Flags: flags[0],
	})
	if err != nil {
		return err
	}
	info := NodeInfo{PID: node.PID(), Addresses: node.Addresses(), Data: node.Data(), Restart: node.Restart()}
	defer forgetLocalServer(inv, c.Data)
	if err := c.announce(inv, up, &info, func(listening NodeInfo) { c.offerToCLI(inv, listening) }); err != nil {
		return errors.Join(err, node.Stop())
	}
	c.tell(inv, up, info, node.Log())
	return c.wait(inv, []*localnode.Node{node})
}

// announce completes the description of a single node with its name and the addresses for clients, applies the file of --apply, and writes
// the ready file. serving is called first, with the addresses on which the node listens.
func (c *UpCmd) announce(inv *core.Invocation, up *config.Up, info *NodeInfo, serving func(NodeInfo)) (err error) {
	info.Addresses = dialable(info.Addresses)
	if *info, err = c.describe(inv, *info); err != nil {
		return err
	}
	serving(*info)
	if err := c.applyFile(inv, *info); err != nil {
		return err
	}
	if info.Kafka = cmp.Or(up.Config.Kafka.AdvertisedAddress, info.Kafka); c.ReadyFile == "" {
		return nil
	}
	return WriteJSONFile(c.ReadyFile, ReadyDocument{Nodes: []NodeInfo{*info}})
}

// checkFlags validates what it can before anything is started.
func (c *UpCmd) checkFlags() error {
	if c.Host != "" && c.Host != "localhost" && net.ParseIP(c.Host) == nil {
		return core.BadUsage("--host %q is not an IP address such as 0.0.0.0: set the address that clients use with --advertise", c.Host)
	}
	if c.Asked != nil && (*c.Asked < 1 || *c.Asked > localnode.MaxNodes) {
		return core.BadUsage("--nodes is %d, but must be 1 to %d", *c.Asked, localnode.MaxNodes)
	}
	if c.Data == "" {
		return core.BadUsage("--data must not be empty")
	}
	if fi, err := os.Stat(c.Data); err == nil && !fi.IsDir() {
		return fmt.Errorf("--data: %s is not a directory", c.Data)
	}
	return c.checkReadyFile()
}

// checkNodes plans the local nodes, and checks that they can start.
func (c *UpCmd) checkNodes(inv *core.Invocation) error {
	if err := c.planNodes(); err != nil {
		return err
	}
	if flag := inv.Given.First([]string{"host", "listen", "advertise", "advertise-file"}); flag != "" && c.clustered() {
		return core.BadUsage("--%s applies only to a single node: use whippet server for a cluster that other hosts can reach", flag)
	}
	if last := localnode.LastPort(c.BasePort, max(c.founders, 1)); last > maxPort {
		return core.BadUsage("--base-port %d is too high: %d nodes need ports up to %d, and the maximum is %d", c.BasePort, c.founders, last,
			maxPort)
	}
	return localnode.Running(c.Data)
}

const maxPort = 1<<16 - 1

// checkReadyFile reports as an error that the ready file cannot be written.
func (c *UpCmd) checkReadyFile() error {
	if c.ReadyFile == "" {
		return nil
	}
	if fi, err := os.Stat(c.ReadyFile); err == nil && fi.IsDir() {
		return fmt.Errorf("--ready-file: %s is a directory", c.ReadyFile)
	}
	f, err := os.CreateTemp(filepath.Dir(c.ReadyFile), filepath.Base(c.ReadyFile)+".*")
	if err != nil {
		return fmt.Errorf("--ready-file: %w", err)
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// executable is the program that nodes run. "go run" deletes what it built when this process ends, which nodes must
// survive: they get a copy beside their data.
func (c *UpCmd) executable() (string, error) {
	exe, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("locate the whippet executable: %w", err)
	}
	if !builtByGoRun(exe) {
		return exe, nil
	}
	kept, err := filepath.Abs(filepath.Join(c.Data, "whippet"))
	if err == nil {
		err = copyProgram(exe, kept)
	}
	if err != nil {
		return "", fmt.Errorf("copy the whippet executable for the nodes: %w", err)
	}
	return kept, nil
}

// builtByGoRun reports whether a program is one that "go run" built and will delete.
func builtByGoRun(exe string) bool {
	return strings.Contains(exe, string(filepath.Separator)+"go-build")
}

// copyProgram replaces an executable, which may be running, with a copy of another.
func copyProgram(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // read only
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	out, err := os.CreateTemp(filepath.Dir(to), "whippet.*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(out.Name()) }() // gone already after the rename
	_, err = io.Copy(out, in)
	if err == nil {
		err = out.Chmod(0o755)
	}
	if cerr := out.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return err
	}
	return os.Rename(out.Name(), to)
}

// describe logs in to the node, which proves that it accepts requests, and learns its name.
func (c *UpCmd) describe(inv *core.Invocation, info NodeInfo) (NodeInfo, error) {
	info.Name = "iggy-node"
	ctx, cancel := context.WithTimeout(inv.Ctx, 30*time.Second)
	defer cancel()
	conn, err := client.New(client.Options{Addresses: []string{info.TCP}, Username: core.LocalUser, Password: core.LocalPassword})
	if err == nil {
		defer func() { _ = conn.Close() }() // only a look
		err = conn.Connect(ctx)
	}
	if errors.Is(err, wire.ErrInvalidCredentials) {
		c.customPassword = true
		_, _ = fmt.Fprintf(inv.Stderr, "Note: the root password of %s is not %s; log in with the password that it was created with. "+
			"Kafka clients need a login too unless the user %s exists.\n", info.Data, core.LocalPassword, core.LocalUser)
		return info, nil
	}
	if err != nil {
		return info, fmt.Errorf("the node is not ready: %w", err)
	}
	roster, err := conn.ClusterMetadata(ctx)
	if err != nil {
		return info, fmt.Errorf("the node is not ready: %w", err)
	}
	if len(roster.Nodes) > 0 && roster.Nodes[0].Name != "" {
		info.Name = roster.Nodes[0].Name
	}
	return info, nil
}

// tell prints how to use the server.
func (c *UpCmd) tell(inv *core.Invocation, up *config.Up, info NodeInfo, logFile string) {
	if inv.Out.JSON {
		inv.Out.Document(ReadyDocument{Nodes: []NodeInfo{info}})
		return
	}
	w := invokedAs() + c.cliFlags
	inv.Out.Line(`Whippet is running (node %s, process %d).

%s
%s

Send a first record, and read it back:

    %s topic create greetings
    echo 'hello, world' | %s topic produce greetings
    %s topic consume greetings -n 1

Data is in %s, the log in %s. Ctrl-C stops the server.`, info.Name, info.PID, c.entrances(up, info), connectionStrings(info.TCP),
		w, w, w, info.Data, logFile)
}

// invokedAs is how the user would start this program again from the same shell.
func invokedAs() string {
	exe, err := os.Executable()
	if err != nil {
		return "whippet"
	}
	if builtByGoRun(exe) {
		return "go run ./cmd/whippet"
	}
	if found, err := exec.LookPath("whippet"); err == nil {
		if found, err = filepath.EvalSymlinks(found); err == nil && found == exe {
			return "whippet"
		}
	}
	return localnode.Quote(exe)
}

// wait returns when the user ends it, after the nodes have stopped.
func (c *UpCmd) wait(inv *core.Invocation, nodes []*localnode.Node) error {
	type end struct {
		node *localnode.Node
		err  error
	}
	ends := make(chan end, len(nodes))
	var watchers sync.WaitGroup
	for _, n := range nodes {
		watchers.Go(func() { // ends with the node, or with the command
			select {
			case <-n.Process().Done():
				ends <- end{n, n.Process().WaitUnexpectedExit()}
			case <-inv.Ctx.Done():
			}
		})
	}
	for running := true; running; {
		select {
		case <-inv.Ctx.Done():
			running = false
		case e := <-ends:
			if wasRemoved(e.node) {
				_, _ = fmt.Fprintf(inv.Stderr, "%s was removed from the cluster and has stopped; %s can be deleted.\n", e.node.Name(), e.node.Data())
				continue
			}
			_, _ = fmt.Fprintf(inv.Stderr,
				"%s exited (%v); its log is %s. Restart it with:\n\n    %s\n\nCtrl-C stops this command and the restarted node.\n",
				c.nodeTitle(e.node), e.err, e.node.Log(), e.node.Restart())
		}
	}
	watchers.Wait()
	errs := make([]error, len(nodes))
	var stops sync.WaitGroup
	for i, n := range nodes {
		stops.Go(func() { errs[i] = n.Stop() })
	}
	stops.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	inv.Out.Line("Stopped.")
	return nil
}

func (c *UpCmd) nodeTitle(n *localnode.Node) string {
	if !c.clustered() {
		return "The node"
	}
	return n.Name()
}

// removeReadyFile deletes the file of an earlier run, which would give a waiting script the wrong addresses.
func (c *UpCmd) removeReadyFile() error {
	if err := os.Remove(c.ReadyFile); c.ReadyFile != "" && err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the old ready file: %w", err)
	}
	return nil
}
