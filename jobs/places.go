package jobs

import (
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// TestedAt returns how the installed backup jobs of a user store at a location. If they differ, it returns Encrypted.
func TestedAt(m scheduler.Machine, location string) (found repository.Encryption) {
	directory := filepath.Join(m.StateDirectory(), "jobs")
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
