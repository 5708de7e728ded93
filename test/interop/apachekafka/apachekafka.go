// Package apachekafka prepares local nodes of Apache Kafka, for the programs that compare Whippet with it.
package apachekafka

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// clusterID is any UUID in base64.
const clusterID = "MkU3OEVBNTcwNTJENDM2Qg"

// Cluster describes nodes that are both broker and controller. A node's id is its index.
type Cluster struct {
	Java                 []string // the options of the JVM, with the class path
	Dir                  string   // for the configurations and the data
	Brokers, Controllers []string // addresses
	Settings             string   // more properties, which override the others
}

// Format writes each node's configuration and creates its data directory.
func (c Cluster) Format(ctx context.Context) error {
	var voters []string
	for i, address := range c.Controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i, address))
	}
	nodes := len(c.Brokers)
	for i := range nodes {
		config := fmt.Sprintf(`process.roles=broker,controller
node.id=%[1]d
listeners=PLAINTEXT://%[2]s,CONTROLLER://%[3]s
advertised.listeners=PLAINTEXT://%[2]s
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
controller.quorum.voters=%[4]s
min.insync.replicas=%[5]d
transaction.state.log.min.isr=%[5]d
transaction.state.log.replication.factor=%[7]d
offsets.topic.replication.factor=%[7]d
share.coordinator.state.topic.min.isr=%[5]d
share.coordinator.state.topic.replication.factor=%[7]d
group.initial.rebalance.delay.ms=100
log.dirs=%[6]s
`, i, c.Brokers[i], c.Controllers[i], strings.Join(voters, ","), nodes/2+1, filepath.Join(c.Dir, strconv.Itoa(i)), nodes)
		if err := os.WriteFile(c.configFile(i), []byte(config+c.Settings), 0o600); err != nil {
			return err
		}
		args := slices.Concat(c.Java, []string{"kafka.tools.StorageTool", "format", "-t", clusterID, "-c", c.configFile(i)})
		if out, err := exec.CommandContext(ctx, "java", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("format the data directory: %w\n%s", err, out)
		}
	}
	return nil
}

// Args returns the arguments of java that run a node.
func (c Cluster) Args(node int) []string {
	return slices.Concat(c.Java, []string{"kafka.Kafka", c.configFile(node)})
}

func (c Cluster) configFile(node int) string {
	return filepath.Join(c.Dir, fmt.Sprintf("%d.properties", node))
}
