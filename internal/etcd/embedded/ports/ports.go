// Package ports reserves loopback ports for throwaway servers.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
)

// Ports are below the range that operating systems use for outgoing connections, so an
// outgoing connection cannot take a port between the search and its
// use.
const (
	firstPort = 20000
	lastPort  = 32000
	portTries = 200
)

// A Port is a free loopback port that is reserved for this process. Two servers that
// start at the same moment, even in different processes, never use the
// same port.
type Port struct {
	port int
	lock *scratch.Lock // nil if no lock file can be created
	dir  *dirfd.Dir    // of the lock
}

// Reserve finds a free loopback port and keeps it until Release.
func Reserve() (*Port, error) {
	if dir, err := dirfd.Open(os.TempDir()); err == nil {
		if p, err := reserveLocked(dir); err == nil {
			return p, nil
		}
		_ = dir.Close() // nothing was written
	}
	// In a container, the folder can be missing or read-only. The locks only make a collision less likely.
	for range portTries {
		if port := randomPort(); isUnused(port) {
			return &Port{port: port}, nil
		}
	}
	return nil, errNoPort
}

var errNoPort = errors.New("find a free loopback port: every port tried was in use")

func randomPort() int { return firstPort + rand.IntN(lastPort-firstPort) }

// reserveLocked finds a free port whose lock file in dir it can take.
func reserveLocked(dir *dirfd.Dir) (*Port, error) {
	for range portTries {
		port := randomPort()
		lock, err := scratch.OpenOrCreate(dir, fmt.Sprintf("etcdkit-port-%d.lock", port))
		if err != nil {
			continue // taken, perhaps by another user
		}
		if isUnused(port) {
			return &Port{port: port, lock: lock, dir: dir}, nil
		}
		_ = lock.Remove()
	}
	return nil, errNoPort
}

// isUnused reports whether the port is unused.
//
// A child process that starts during this check has a copy of the socket until it has loaded its program. The port stays
// busy until then, so it must also refuse a connection afterwards. On Windows, a child does not inherit the socket, and a
// refusal takes seconds.
func isUnused(port int) bool {
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	l, err := net.Listen("tcp", address)
	if err != nil || l.Close() != nil {
		return false
	}
	if runtime.GOOS == "windows" {
		return true
	}
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err == nil {
		_ = conn.Close() // nothing was written
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// Addr returns the port with the loopback address, as host:port.
func (r *Port) Addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(r.port)) }

// Release releases the port.
func (r *Port) Release() {
	if r.lock == nil {
		return
	}
	_ = r.lock.Remove()
	_ = r.dir.Close()
}
