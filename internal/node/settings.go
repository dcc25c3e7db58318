package node

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/owner"
)

// configure sets flags of etcd, and keeps each file as it was before the job.
func (m *Machine) configure(job *Job, flags map[string]string) error {
	files, err := m.WithFlags(root(), flags)
	if err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if !exists(path) { // a new drop-in; the way back empties it
			if err := writeFile(path, nil, 0o644); err != nil {
				return err
			}
		}
		if err := m.keepSettings(job, path); err != nil {
			return err
		}
		if err := rewrite(path, files[path]); err != nil {
			return err
		}
	}
	return nil
}

// keepSettings copies a file into the folder of the job, unless an earlier run has done so.
func (m *Machine) keepSettings(job *Job, path string) error {
	kept := Kept{Path: path}
	if m.Etcd.Manager == distro.Kubelet && path == m.Etcd.Manifest() { // the way back begins with a stop
		kept.Path = m.Etcd.StoppedManifest()
	}
	if slices.ContainsFunc(job.OldSettings, func(k Kept) bool { return k.Path == kept.Path }) {
		return nil
	}
	old, err := regular.ReadFile(path, maxFileBytes)
	if err != nil {
		return err
	}
	kept.At = job.placeForCopy(filepath.Base(path))
	if err := writeFile(kept.At, old, 0o600); err != nil {
		return err
	}
	job.OldSettings = append(job.OldSettings, kept)
	return job.save()
}

// placeForCopy returns a path in the folder of the job that no other copy has. Two files can have one base name, like
// /etc/default/etcd and /etc/sysconfig/etcd.
func (j *Job) placeForCopy(base string) string {
	at := filepath.Join(j.folder(), base)
	for number := 2; slices.ContainsFunc(j.OldSettings, func(k Kept) bool { return k.At == at }); number++ {
		at = filepath.Join(j.folder(), base+"."+strconv.Itoa(number))
	}
	return at
}

// rewrite replaces the content of a file, and keeps its mode, its owner and the links to it.
func rewrite(path string, content []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	f, err := wholefile.Create(path)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if ids := owner.Of(path); ids != nil {
		err = errors.Join(err, f.Chown(ids.UID, ids.GID))
	}
	if err := errors.Join(err, f.Chmod(info.Mode().Perm())); err != nil {
		return errors.Join(err, f.Discard())
	}
	return f.Keep()
}
