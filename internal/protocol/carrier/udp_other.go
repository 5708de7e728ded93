//go:build !linux

package carrier

import "net"

func coalesce(socket net.PacketConn) net.PacketConn { return socket }
