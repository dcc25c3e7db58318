package machine

import (
	"encoding/binary"
	"encoding/hex"
	"io/fs"
	"net/netip"
	"strconv"
	"strings"
)

// Socket is a TCP socket in the network of this process.
type Socket struct {
	Local, Remote netip.AddrPort
	IsListening   bool
	Name          string // as a link in the directory fd of a process shows it
}

// Sockets returns the sockets of IPv4 and IPv6, either of which may be turned off. Only Linux shows any.
func Sockets(root fs.FS) (all []Socket) {
	const listening = "0A"
	for line := range strings.Lines(readText(root, "proc/net/tcp") + readText(root, "proc/net/tcp6")) {
		if columns := strings.Fields(line); len(columns) >= 10 && columns[0] != "sl" {
			all = append(all, Socket{parseAddress(columns[1]), parseAddress(columns[2]), columns[3] == listening, "socket:[" + columns[9] + "]"})
		}
	}
	return all
}

// parseAddress reads "ADDRESS:PORT" in hex. The kernel prints each four bytes of the address as a number of this CPU.
func parseAddress(text string) netip.AddrPort {
	host, port, _ := strings.Cut(text, ":")
	raw, _ := hex.DecodeString(host)
	for i := 0; i+4 <= len(raw); i += 4 {
		binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
	}
	address, _ := netip.AddrFromSlice(raw)
	number, _ := strconv.ParseUint(port, 16, 16)
	return netip.AddrPortFrom(address.Unmap(), uint16(number))
}
