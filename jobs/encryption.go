package jobs

import (
	"path/filepath"

	"github.com/etcdkit/etcdkit/snapshot/lastsave"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// saves returns the record of this machine's saves, and the ID that the job has there.
func (s state) saves() (_ lastsave.Record, id string) {
	return lastsave.Record{filepath.Dir(filepath.Dir(string(s)))}, filepath.Base(string(s))
}

// rememberTest notes where a job has passed its test run, and whether it encrypts. Check hasLostKey first.
func (s state) rememberTest(job jobSettings) error {
	if !job.encrypts() && !job.storesClearText() {
		return s.forgetKey()
	}
	return s.rememberKeyAt(job, job.place())
}

// rememberKey notes whether a job encrypts now. Check hasLostKey first.
func (s state) rememberKey(job jobSettings) error {
	if !job.encrypts() && !job.storesClearText() {
		return nil
	}
	saves, id := s.saves()
	tested, _ := saves.OfJob(id)
	return s.rememberKeyAt(job, tested)
}

func (s state) rememberKeyAt(job jobSettings, location string) error {
	if err := s.makeDirectory(); err != nil {
		return err
	}
	saves, id := s.saves()
	return saves.NoteJob(id, location, repository.EncryptionIf(job.encrypts()))
}

func (s state) forgetKey() error {
	saves, id := s.saves()
	return saves.ForgetJob(id)
}

// hasLostKey reports whether a job that has encrypted so far would now store clear text.
func (s state) hasLostKey(job jobSettings) bool {
	saves, id := s.saves()
	_, how := saves.OfJob(id)
	return how == repository.Encrypted && job.storesClearText()
}
