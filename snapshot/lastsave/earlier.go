package lastsave

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Earlier releases have marked a writer that encrypts with an empty file. That of a cluster is about its last location, and
// that of a job about the location in the record of its test run.
const (
	markSuffix = ".encrypted"
	testSuffix = ".tested"
	jobsDir    = "jobs"
	// convertedSuffix ends the name of the file that keeps what the mark of a cluster has said, after a save to another location.
	convertedSuffix = ".earlier"
)

// includes reports whether a recorded place is another one. The first releases have recorded no server.
func (p Place) includes(other Place) bool {
	return p.Location == other.Location && (p.Server == "" || p.Server == other.Server)
}

// earlierOf returns how an earlier release has last stored a cluster in a repository.
func (r Record) earlierOf(at Place, cluster string) repository.Encryption {
	for _, p := range []Place{at, {Location: at.Location}} {
		if converted := r.read(p.file(cluster + convertedSuffix)); converted != "" {
			return repository.Encryption(converted)
		}
	}
	for i := range r {
		if own := r[i : i+1]; own.lastPlace(cluster).includes(at) {
			return repository.EncryptionIf(exists(own.path(cluster + markSuffix)))
		}
	}
	return repository.NoneKnown
}

// convertClusterMark removes the mark of a cluster before its last location becomes next.
func (r Record) convertClusterMark(cluster string, next Place) error {
	mark, last := r.path(cluster+markSuffix), r[:1].lastPlace(cluster)
	if last.Location != "" && !last.includes(next) && r[:1].read(last.file(cluster)) == "" {
		if err := r.write(last.file(cluster+convertedSuffix), string(repository.EncryptionIf(exists(mark)))); err != nil {
			return err
		}
	}
	return remove(mark)
}

func (r Record) jobMark(id string) string { return filepath.Join(r[0], jobsDir, id+markSuffix) }

// earlierOfJob is OfJob for a job that only an earlier release has run.
func (r Record) earlierOfJob(id string) (location string, how repository.Encryption) {
	var test struct{ Facts map[string]string }
	raw, _ := regular.ReadFile(filepath.Join(r[0], jobsDir, id+testSuffix), text.MaxFileSize)
	_ = json.Unmarshal(raw, &test) // without it, the location is unknown
	if _, isBackup := test.Facts["no-create"]; isBackup {
		location, how = test.Facts["location of the repository"], repository.ClearText
	}
	if exists(r.jobMark(id)) {
		how = repository.Encrypted
	}
	return location, how
}

// earlierJobs returns the tested jobs, named as in the record.
func (r Record) earlierJobs() (names []string) {
	entries, _ := os.ReadDir(filepath.Join(r[0], jobsDir)) // without it, no job is installed
	for _, entry := range entries {
		if id, isTest := strings.CutSuffix(entry.Name(), testSuffix); isTest {
			names = append(names, jobPrefix+id)
		}
	}
	return names
}

func exists(file string) bool {
	_, err := os.Lstat(file)
	return err == nil
}
