package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
)

// newIggyServers configures Iggy's nodes with default settings, and only the TCP listener.
func newIggyServers(ctx context.Context, program, dir string, nodes int) (*servers, error) {
	free, err := freeAddresses(ctx, 2, nodes)
	if err != nil {
		return nil, err
	}
	clients, peers := free[0], free[1]
	config := "http.enabled = false\nquic.enabled = false\nwebsocket.enabled = false\n"
	config += clusterSettings(nodes, func(i int) string {
		return fmt.Sprintf("tcp = %s, tcp_replica = %s", portOf(clients[i]), portOf(peers[i]))
	})
	file := filepath.Join(dir, "iggy.toml")
	command := func(node int) *exec.Cmd {
		id := strconv.Itoa(node)
		cmd := exec.CommandContext(ctx, program, "--with-default-root-credentials")
		if nodes > 1 {
			cmd.Args = append(cmd.Args, "--replica-id", id)
		}
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "IGGY_CONFIG_PATH="+file, "IGGY_PATH="+filepath.Join(dir, id), "IGGY_TCP_ADDRESS="+clients[node])
		return cmd
	}
	// A node dials the later ones, and retries only after five seconds, by when they have elected another primary.
	s := &servers{name: "Iggy", dir: dir, addresses: clients, command: command, peers: peers}
	return s, os.WriteFile(file, []byte(config), 0o600)
}

// newNativeServers configures Whippet's nodes, and returns them with the addresses for Iggy's protocol.
func newNativeServers(ctx context.Context, program, dir, profiles string, nodes int, settings string) (*servers, error) {
	c, err := newWhippetCluster(ctx, program, dir, profiles, nodes, settings)
	if err != nil {
		return nil, err
	}
	c.addresses = c.native
	return &c.servers, nil
}
