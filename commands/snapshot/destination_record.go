package snapshot

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// This machine records its saves in two ways, below destinationsDir of the state directory. A directory for each repository
// has a file for each cluster, with the encryption of its last backup there. A file for each cluster has the place of its
// last backup. A record that cannot be written must not fail a backup, so errors are ignored.
const (
	destinationsDir = "destinations"
	// encryptedSuffix ends the name of an empty file beside the file of a cluster, if its last backup was encrypted.
	encryptedSuffix = ".encrypted"
	serverSuffix    = ".server"
)

func destinationFile(stateDir, cluster string) string {
	return filepath.Join(stateDir, destinationsDir, cluster)
}

// recordDir returns the directory with the records of this repository.
func (d destination) recordDir(stateDir string) string {
	sum := sha256.Sum256([]byte(d.place + "\n" + d.server))
	return filepath.Join(stateDir, destinationsDir, fmt.Sprintf("at-%x", sum[:8]))
}

// record notes a new backup, and returns where this user has saved or archived its cluster before, or "".
func (d destination) record(a *app.App, m *repository.Manifest) (previous string) {
	swapContent(filepath.Join(d.recordDir(a.StateDir()), m.ClusterID), string(repository.EncryptionIf(m.Encrypted())))
	file := destinationFile(a.StateDir(), m.ClusterID)
	if m.Encrypted() {
		_ = wholefile.Write(file+encryptedSuffix, nil, 0o600)
	} else if !d.archive {
		_ = os.Remove(file + encryptedSuffix)
	}
	if d.archive {
		file += ".archive"
	}
	place, server := swapContent(file, d.place), swapContent(file+serverSuffix, d.server)
	if place == d.place && server != "" && server != d.server {
		return place + " at " + server
	}
	return place
}

// recordCopy notes that a directory has backups after a copy.
func (d destination) recordCopy(ctx context.Context, a *app.App, folder store.Store) {
	if exists, _ := repository.HasClusters(ctx, folder); exists {
		_ = os.MkdirAll(d.recordDir(a.StateDir()), 0o700)
	}
}

// lastSave returns how this machine has stored a cluster in the repository, for credentials that cannot list it.
func (d destination) lastSave(a *app.App, cluster string) repository.Encryption {
	directories := jobdir.StateDirectories(a)
	for _, dir := range directories {
		if own := readRecord(filepath.Join(d.recordDir(dir), cluster)); own != "" {
			return repository.Encryption(own)
		}
	}
	if tested := jobs.TestedAt(jobdir.Machine(a), d.place); tested != repository.NoneKnown {
		return tested
	}
	for _, dir := range directories {
		file := destinationFile(dir, cluster)
		if readRecord(file) == d.place && slices.Contains([]string{d.server, ""}, readRecord(file+serverSuffix)) {
			_, err := os.Stat(file + encryptedSuffix)
			return repository.EncryptionIf(err == nil)
		}
	}
	return repository.NoneKnown
}

// wasUsed reports whether this user has stored a backup in the repository.
func (d destination) wasUsed(a *app.App) bool {
	return slices.ContainsFunc(jobdir.StateDirectories(a), func(dir string) bool {
		_, err := os.Stat(d.recordDir(dir))
		files, _ := os.ReadDir(filepath.Join(dir, destinationsDir))
		return err == nil || slices.ContainsFunc(files, func(file os.DirEntry) bool { return readRecord(destinationFile(dir, file.Name())) == d.place })
	})
}

// readRecord returns the content of a small file, or "".
func readRecord(file string) string {
	content, _ := regular.ReadFile(file, 4096)
	return string(content)
}

// swapContent replaces the content of a small file, and returns the previous one.
func swapContent(file, content string) string {
	previous := readRecord(file)
	if previous != content && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
		_ = wholefile.Write(file, []byte(content), 0o600)
	}
	return previous
}
