//go:build !linux

package socket

import "net"

func limitSendBuffer(*net.TCPConn, int) {}
