package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
)

// defaultToContainerNode directs a command that names no server to the node of its container, as the root user unless it names another.
// With TLS it does not, because only the user knows the name and the authority of the certificate.
func (inv *invocation) defaultToContainerNode() (found bool) {
	named := func(options ...string) bool {
		return inv.given.first(options) != "" || inv.resolved.first(options) != ""
	}
	if named(whereOptions...) || named("connect", "command-config") {
		return false
	}
	node, err := readContainerNode(inv.Getenv)
	if err != nil || node.TCP == "" || node.TCPTLS {
		return false
	}
	g := inv.globals
	if g.TCPServerAddress = node.TCP; !named(whoOptions...) && !inv.hasOwnLogin() {
		g.Username, g.Password = node.rootLogin(inv.Getenv)
	}
	return true
}

// rootLogin returns the credentials of the node's root user if the container has them. Its processes can read them anyway.
func (n *containerNode) rootLogin(getenv func(string) string) (user, password string) {
	generated, _ := os.ReadFile(filepath.Join(n.Data, "root.password")) // it exists only while that password is valid
	password = cmp.Or(strings.TrimSpace(string(generated)), getenv("IGGY_ROOT_PASSWORD"))
	if password == "" && !n.DefaultRoot {
		return "", ""
	}
	return cmp.Or(getenv("IGGY_ROOT_USERNAME"), upUser), cmp.Or(password, upPassword)
}
