package wal

import "errors"

// ClusterID returns the cluster of the log in a folder, or 0 if it is unreadable. Unlike Read, it reads only the
// beginning of each segment.
func ClusterID(dir string) (id uint64, err error) {
	names, err := Files(dir)
	if err != nil {
		return 0, err
	}
	r := &reader{Log: &Log{Dir: dir}}
	for _, name := range names {
		err = errors.Join(err, r.open(name))
	}
	return r.ClusterID, errors.Join(err, r.Close())
}
