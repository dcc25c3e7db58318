package job

import (
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// StateDirectories returns where the commands of this user keep their state, beginning with the directory of this one. A
// shell of root and a systemd service have different ones.
func StateDirectories(a *app.App) []string {
	m := machineOf(a)
	return []string{a.StateDir(), m.StateDirectory(), filepath.Join(m.Home, ".local", "state", "etcdkit")}
}

// TestedAt returns how the installed backup jobs of this user store at a location. If they differ, it returns Encrypted.
func TestedAt(a *app.App, location string) (found repository.Encryption) {
	directory := filepath.Join(machineOf(a).StateDirectory(), "jobs")
	entries, _ := os.ReadDir(directory) // without it, no job is installed
	for _, entry := range entries {
		id, isBasis := strings.CutSuffix(entry.Name(), state("").basisFile())
		if !isBasis {
			continue
		}
		s := state(filepath.Join(directory, id))
		facts := s.readBasis().Facts
		if _, isBackup := facts["no-create"]; !isBackup || facts[factPlace] != path.Clean(location) {
			continue
		}
		if _, err := os.Lstat(s.keyMark()); err == nil {
			return repository.Encrypted
		}
		found = repository.ClearText
	}
	return found
}
