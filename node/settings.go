package node

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
)

// configure sets flags of etcd, and keeps each file as it was before the job.
func (m *Machine) configure(job *Job, flags map[string]string) error {
	files, err := m.WithFlags(m.Root, flags)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := m.Root.Path(name)
		if !exists(path) { // a new drop-in; the way back empties it
			if err := writeFile(path, nil, 0o644); err != nil {
				return err
			}
		}
		if err := m.keepSettings(job, path); err != nil {
			return err
		}
		if err := rewrite(path, files[name]); err != nil {
			return err
		}
	}
	return nil
}

// keepSettings copies a file into the folder of the job, unless an earlier run has done so.
func (m *Machine) keepSettings(job *Job, path string) error {
	kept := Kept{Path: path}
	if m.Etcd.Manager == distro.Kubelet && path == m.Root.Path(m.Etcd.Manifest()) { // the way back begins with a stop
		kept.Path = m.Root.Path(m.Etcd.StoppedManifest())
	}
	if slices.ContainsFunc(job.OldSettings, func(k Kept) bool { return k.Path == kept.Path }) {
		return nil
	}
	old, err := m.readFile(path)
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
	return wholefile.Rewrite(path, content, info.Mode().Perm())
}
