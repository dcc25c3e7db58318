package verify

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

func TestOnlyDamageMakesABackupBad(t *testing.T) {
	for name, tc := range map[string]struct {
		err  error
		want bool
	}{
		"nothing":               {nil, false},
		"a full disk":           {&os.PathError{Op: "write", Path: "db", Err: syscall.ENOSPC}, false},
		"too little room":       {freespace.ErrTooLittle, false},
		"a read error":          {&os.PathError{Op: "read", Path: "db", Err: syscall.EIO}, false},
		"a stream that was cut": {io.ErrUnexpectedEOF, false},
		"a missing identity":    {errors.Join(changelog.ErrDamaged, codec.ErrNoIdentity), false},
		"damaged compression":   {codec.ErrDamaged, true},
		"a damaged page":        {&dbfile.DamageError{First: &mvccdb.Damage{What: "torn"}, Count: 1}, true},
		"damage found early":    {&mvccdb.Damage{What: "torn"}, true},
		"another SHA-256":       {&restore.ChecksumError{}, true},
		"no SHA-256":            {restore.ErrNoTrailer, true},
		"no database":           {mvccdb.ErrNotDatabase, true},
		"invalid snapshot":      {stream.ErrIncomplete, true},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.err != nil {
				tc.err = fmt.Errorf("x: %w", tc.err)
			}
			if got := isBackupFault(tc.err); got != tc.want {
				t.Errorf("got %t, want %t", got, tc.want)
			}
		})
	}
}
