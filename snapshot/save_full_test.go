//go:build full

package snapshot_test

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/s3test"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// With every supported version of etcd, a backup is saved, verified with a drill, restored,
// and served by the same version.
func TestBackupsOfAllVersionsAreVerifiedAndRestored(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	bucket := server.Bucket(t)
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	for _, program := range reference.Servers() {
		from := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program, Members: 3})
		c := etcdtest.Client(t, from.Endpoints()...)
		etcdtest.Fill(t, c, "/registry/pods/default/p-", 500, 700)
		if _, err := c.Delete(t.Context(), "/registry/pods/default/p-000001"); err != nil {
			t.Fatal(err)
		}
		want := snapshottest.Everything(t, c)
		for name, tc := range map[string]struct {
			location string
			codec    codec.Codec
		}{
			"a directory":                  {t.TempDir(), codec.Codec{}},
			"S3, compressed and encrypted": {"s3://" + bucket + "/" + program.Version(), codec.Codec{Compression: "zstd", Recipients: []age.Recipient{identity.Recipient()}}},
		} {
			t.Run(string(program)+" to "+name, func(t *testing.T) {
				open := repository.OpenOptions{Identities: []age.Identity{identity}}
				repo, err := store.Open(t.Context(), tc.location, s3Options(server.URL))
				if err != nil {
					t.Fatal(err)
				}
				saved, err := snapshot.Save(t.Context(), source(from.Endpoints()...), repo, snapshot.SaveOptions{Codec: tc.codec})
				if err != nil {
					t.Fatal(err)
				}
				if m := saved.Manifest; m.EtcdVersion != program.Version() || !m.Quorum || len(saved.Failed) != 0 {
					t.Errorf("version %s, quorum %t, failed %v; want %s with quorum", m.EtcdVersion, m.Quorum, saved.Failed, program.Version())
				}
				drill(t, repo, open.Identities, len(want))

				to := etcdtest.NewServers(t, etcdtest.ServerOptions{Program: program, Members: 3})
				for i := range to.Members {
					o, err := repository.OpenBackup(t.Context(), repo, "", "latest", open)
					if err != nil {
						t.Fatal(err)
					}
					_, err = restore.Run(t.Context(), restore.Source{Name: o.Name, Reader: o, Size: o.Size}, snapshottest.MemberOf(to, i))
					if err = errors.Join(err, o.Close()); err != nil {
						t.Fatal(err)
					}
				}
				to.Start()
				if got := snapshottest.Everything(t, etcdtest.Client(t, to.Endpoints()...)); !maps.Equal(got, want) {
					t.Errorf("%d keys after the restore, want the %d that there were", len(got), len(want))
				}
			})
		}
	}
}

// drill verifies the only backup of a repository with a drill.
func drill(t *testing.T, repo store.Store, ids []age.Identity, keys int) {
	t.Helper()
	v, err := verify.Backup(t.Context(), repo, only(t, repo), verify.Options{
		Level: repository.LevelRestored, Identities: ids, Scratch: t.TempDir(), Now: time.Now,
	})
	if err != nil || !v.OK || v.Level != repository.LevelRestored || *v.Keys != int64(keys) {
		t.Errorf("drill: %+v, %v; want %d keys served", v, err, keys)
	}
}
