//go:build !linux

package disk

import (
	"os"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
)

// bareFdatasync calls this system's equivalent of fdatasync.
func bareFdatasync(f *os.File) error { return fileutil.Fdatasync(f) }
