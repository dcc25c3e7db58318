package etcddisk

import (
	"fmt"
	"slices"
	"strings"
)

// lock names a locked file.
type lock struct {
	device string // as in machine.Mount
	inode  uint64
}

// wholeFileLocks returns the locks in /proc/locks, or in a file of fdinfo, that look like those of etcd's WAL:
//
//	7: OFDLCK ADVISORY  WRITE -1 fe:01:1234 0 EOF
func wholeFileLocks(text string) map[lock]bool {
	locks := map[lock]bool{}
	for line := range strings.Lines(text) {
		words := strings.Fields(strings.TrimPrefix(line, "lock:"))
		if len(words) != 8 || !slices.Equal([]string{words[1], words[3], words[6], words[7]}, []string{"OFDLCK", "WRITE", "0", "EOF"}) {
			continue
		}
		var major, minor, inode uint64
		if _, err := fmt.Sscanf(words[5], "%x:%x:%d", &major, &minor, &inode); err == nil {
			locks[lock{fmt.Sprintf("%d:%d", major, minor), inode}] = true
		}
	}
	return locks
}
