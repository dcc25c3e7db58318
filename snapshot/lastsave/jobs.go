package lastsave

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// jobPrefix tells the files of a job from those of a cluster.
const jobPrefix = "job."

// jobPlace returns the repository of a job. A job does not know its server, and cleans its location like a path.
func jobPlace(location string) Place { return Place{Location: path.Clean(location)} }

// NoteJob notes how a backup job stores at the location where it was tested.
func (r Record) NoteJob(id, location string, how repository.Encryption) error {
	name := jobPrefix + id
	at, previous := jobPlace(location), jobPlace(r.read(name))
	err := r.write(at.file(name), string(how))
	if err == nil {
		err = r.write(name, at.Location)
	}
	if err == nil && previous != at {
		err = remove(r.path(previous.file(name)))
	}
	if err != nil {
		return err
	}
	return remove(r.jobMark(id))
}

// ForgetJob removes a job from the record.
func (r Record) ForgetJob(id string) error {
	name := jobPrefix + id
	return cmp.Or(remove(r.path(jobPlace(r.read(name)).file(name))), remove(r.path(name)), remove(r.jobMark(id)))
}

// OfJob returns where a backup job was tested, and how it stores.
func (r Record) OfJob(id string) (location string, _ repository.Encryption) {
	name := jobPrefix + id
	location = r.read(name)
	if how := r.read(jobPlace(location).file(name)); how != "" {
		return location, repository.Encryption(how)
	}
	return r.earlierOfJob(id)
}

// OfJobsAt returns how the backup jobs store at a location. If they differ, it returns Encrypted.
func (r Record) OfJobsAt(location string) (found repository.Encryption) {
	at := jobPlace(location)
	for i := range r {
		own := r[i : i+1]
		for _, name := range append(own.names(at.file("")), own.earlierJobs()...) {
			id, isJob := strings.CutPrefix(name, jobPrefix)
			if tested, how := own.OfJob(id); isJob && tested == at.Location && found != repository.Encrypted {
				found = how
			}
		}
	}
	return found
}

func remove(file string) error {
	if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
