// Package lastsave is the record of where this machine has last saved, and whether it has encrypted. It keeps clear text out
// of a store that cannot be listed, and shows that an empty directory once had backups.
//
// The record has a directory for each repository. A file in it says how a writer, which is a cluster or a backup job, has last
// stored there. Beside these directories, a file for each writer has its last location.
package lastsave

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

const (
	recordDir     = "destinations"
	serverSuffix  = ".server"
	archiveSuffix = ".archive" // an archive has a last location of its own
)

// Place identifies a repository.
type Place struct {
	Location string // as repository.PlaceOf names it
	Server   string // of a bucket
}

// file returns the name of a writer's file for this repository, or with "" that of its directory.
func (p Place) file(writer string) string {
	sum := sha256.Sum256([]byte(p.Location + "\n" + p.Server))
	return filepath.Join(fmt.Sprintf("at-%x", sum[:8]), writer)
}

// Record is the record in the state directories of a user. The first one is written, and takes precedence.
type Record []string

// NoteSave notes a new backup, and returns where its cluster was saved or archived before. A record that cannot be written must
// not fail a backup.
func (r Record) NoteSave(at Place, m *repository.Manifest, isArchive bool) (previous Place) {
	name := m.ClusterID
	if isArchive {
		name += archiveSuffix
	}
	previous = r[:1].lastPlace(name)
	err := r.write(at.file(m.ClusterID), string(repository.EncryptionIf(m.Encrypted())))
	if err == nil && !isArchive {
		err = r.convertClusterMark(m.ClusterID, at)
	}
	if err == nil {
		_ = cmp.Or(r.write(name, at.Location), r.write(name+serverSuffix, at.Server))
	}
	return previous
}

// NoteCopy notes that a repository has backups after a copy.
func (r Record) NoteCopy(at Place) { _ = os.MkdirAll(r.path(at.file("")), 0o700) }

// Of returns how a cluster was last stored in a repository, or else how the jobs store there.
func (r Record) Of(at Place, cluster string) repository.Encryption {
	if own := r.read(at.file(cluster)); own != "" {
		return repository.Encryption(own)
	}
	return cmp.Or(r.OfJobsAt(at.Location), r.earlierOf(at, cluster))
}

// HasEncrypted reports whether the last save of any cluster in a repository was encrypted.
func (r Record) HasEncrypted(at Place) bool {
	return slices.ContainsFunc(slices.Concat(r.names(at.file("")), r.names("")), func(name string) bool {
		cluster, _, _ := strings.Cut(name, ".")
		return cmp.Or(repository.Encryption(r.read(at.file(cluster))), r.earlierOf(at, cluster)) == repository.Encrypted
	})
}

// Last returns the location of the last backup of a cluster, and how it is stored.
func (r Record) Last(cluster string) (location string, _ repository.Encryption) {
	at := r[:1].lastPlace(cluster)
	return at.Location, r.Of(at, cluster)
}

// WasUsed reports whether a backup was saved or copied to a repository.
func (r Record) WasUsed(at Place) bool {
	for i := range r {
		own := r[i : i+1]
		_, err := os.Stat(own.path(at.file("")))
		if err == nil || slices.ContainsFunc(own.names(""), func(name string) bool { return own.read(name) == at.Location }) {
			return true
		}
	}
	return false
}

func (r Record) lastPlace(writer string) Place {
	return Place{r.read(writer), r.read(writer + serverSuffix)}
}

func (r Record) path(name string) string { return filepath.Join(r[0], recordDir, name) }

// read returns the first content that a file has in the state directories, or "".
func (r Record) read(name string) string {
	for i := range r {
		if content, _ := regular.ReadFile(r[i:].path(name), 4096); len(content) > 0 {
			return string(content)
		}
	}
	return ""
}

// names lists a directory of the record in all state directories.
func (r Record) names(directory string) (names []string) {
	for i := range r {
		entries, _ := os.ReadDir(r[i:].path(directory)) // it is missing before the first save
		for _, entry := range entries {
			names = append(names, entry.Name())
		}
	}
	return names
}

func (r Record) write(name, content string) error {
	if r[:1].read(name) == content {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(r.path(name)), 0o700); err != nil {
		return err
	}
	return wholefile.Write(r.path(name), []byte(content), 0o600)
}
