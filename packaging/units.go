// Package packaging gives the program the units of systemd, for a machine to which only the program was copied.
package packaging

import (
	"embed"
	"io/fs"
)

//go:embed systemd/etcdkit-backup.* systemd/etcdkit-failed@.service systemd/etcdkit-.service.d
var backupUnits embed.FS

// BackupUnits returns the files that the timer for backups needs, as they stand in a folder of units.
func BackupUnits() (fs.FS, error) { return fs.Sub(backupUnits, "systemd") }
