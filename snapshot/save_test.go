package snapshot_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"

	"filippo.io/age"
	"github.com/minio/minio-go/v7"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// cluster starts members and writes some keys.
func cluster(t *testing.T, members, keys int) *embedded.Cluster {
	t.Helper()
	c := etcdtest.Start(t, embedded.Options{Members: members})
	write(t, c.Endpoints()[0], keys)
	return c
}

func write(t *testing.T, endpoint string, keys int) {
	t.Helper()
	client, err := dial(t.Context(), endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range keys {
		if _, err := client.(*clientv3.Client).Put(t.Context(), fmt.Sprintf("/key/%04d", i), strings.Repeat("v", 100+i)); err != nil {
			t.Fatal(err)
		}
	}
}

func dial(_ context.Context, endpoint string) (snapshot.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
}

func source(endpoints ...string) snapshot.Source {
	return snapshot.Source{Endpoints: endpoints, Dial: dial}
}

func s3Options(endpoint string) store.Options {
	return store.Options{Endpoint: endpoint, RetryFor: time.Second, StallTimeout: 5 * time.Minute}
}

// openFile opens a snapshot in a local file.
func openFile(t *testing.T, path string, opts repository.OpenOptions) (*repository.Opened, error) {
	t.Helper()
	file := repository.SingleAt(t.Context(), path, nil)
	if file == nil {
		t.Fatalf("%s is not a regular file", path)
	}
	return file.Open(t.Context(), path, opts)
}

// readAll reads a snapshot that was just opened, and closes it.
func readAll(o *repository.Opened, err error) ([]byte, *repository.Opened, error) {
	if err != nil {
		return nil, nil, err
	}
	data, err := io.ReadAll(o)
	return data, o, errors.Join(err, o.Close())
}

// keysIn checks a snapshot and returns the number of its live keys.
func keysIn(t *testing.T, data []byte) int {
	t.Helper()
	db, err := mvccdb.Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	report, err := db.Check(t.Context(), mvccdb.CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if !report.Good() || report.Trailer != mvccdb.TrailerGood {
		t.Fatalf("check: trailer %v, damage %v", report.Trailer, report.Damage)
	}
	return report.LiveKeys
}

func TestBackupsAreReadableFromEveryTarget(t *testing.T) {
	const keys = 50
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	c := cluster(t, 1, keys)
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	locations := map[string]string{"directory": filepath.Join(t.TempDir(), "repo") + "/", "s3": "s3://" + server.Bucket(t) + "/prod/"}
	for where, location := range locations {
		for how, codec := range map[string]codec.Codec{
			"plain":                    {},
			"compressed":               {Compression: "zstd"},
			"encrypted":                {Recipients: []age.Recipient{identity.Recipient()}},
			"compressed and encrypted": {Compression: "zstd:7", Recipients: []age.Recipient{identity.Recipient()}},
		} {
			t.Run(where+" "+how, func(t *testing.T) {
				location := location + strings.ReplaceAll(how, " ", "-") + "/"
				repo, err := store.Open(t.Context(), location, s3Options(server.URL))
				if err != nil {
					t.Fatal(err)
				}
				saved, err := snapshot.Save(t.Context(), source(c.Endpoints()...), repo, snapshot.SaveOptions{Codec: codec, Labels: map[string]string{"env": "test"}})
				if err != nil {
					t.Fatal(err)
				}
				for _, name := range []string{"", "latest", saved.Manifest.Name, saved.Manifest.ClusterID + "/latest"} {
					place, opts := repository.ParsePlace(location+name), repository.OpenOptions{Identities: []age.Identity{identity}}
					data, o, err := readAll(repository.OpenBackup(t.Context(), repo, place.Cluster, cmp.Or(place.Name, "latest"), opts))
					if err != nil {
						t.Fatalf("read %q: %v", name, err)
					}
					if got := keysIn(t, data); got != keys {
						t.Errorf("%q holds %d keys, want %d", name, got, keys)
					}
					if sum := fmt.Sprintf("%x", sha256.Sum256(data)); sum != o.Manifest.SnapshotSHA256 || int64(len(data)) != o.Manifest.SnapshotBytes {
						t.Errorf("%q: %d bytes, SHA-256 %s; the manifest says %d, %s", name, len(data), sum, o.Manifest.SnapshotBytes, o.Manifest.SnapshotSHA256)
					}
				}
			})
		}
	}
}

func TestAFileContainsOnlyTheSnapshot(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, 3)
	file := filepath.Join(t.TempDir(), "backup.db")
	saved, err := snapshot.SaveFile(t.Context(), source(c.Endpoints()...), file, snapshot.SaveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(file)
	if err != nil || keysIn(t, raw) != 3 {
		t.Errorf("the file: %v", err)
	}
	data, o, err := readAll(openFile(t, file, repository.OpenOptions{}))
	if err != nil || !bytes.Equal(data, raw) || o.Manifest != nil || saved.Path != file {
		t.Errorf("open: %v", err)
	}
}

// etcd-io/etcd#13070: the manifest contains the details that a restore needs.
func TestTheManifestHasVersionClusterMemberAndRevision(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, 5)
	etcdtest.AwaitStorageVersion(t, etcdtest.Client(t, c.Endpoints()...), "3.7.0")
	repo := store.NewFolder(t.TempDir())
	saved, err := snapshot.Save(t.Context(), source(c.Endpoints()...), repo, snapshot.SaveOptions{Host: "node-1", ToolVersion: "test"})
	if err != nil {
		t.Fatal(err)
	}
	all, err := repository.List(t.Context(), repo, "")
	if err != nil || len(all) != 1 {
		t.Fatalf("list: %d backups, %v", len(all), err)
	}
	m := all[0].Manifest
	if m.EtcdVersion != "3.7.5" || m.StorageVersion != "3.7.0" || m.MemberID != fmt.Sprintf("%016x", c.Members[0].ID()) || m.MemberName != "m1" ||
		m.RevisionBefore != 6 || m.RevisionAfter != 6 || !m.Quorum || m.Lineage == "" || m.Writer.Host != "node-1" || m.ClusterID != saved.Manifest.ClusterID {
		t.Errorf("manifest: %+v", m)
	}
	if !all[0].Good() {
		t.Errorf("the backup is not good: %s", all[0].Problem)
	}
}

// The same details are in the metadata of the object, for other tools.
func TestTheObjectHasMetadataAboutItsOrigin(t *testing.T) {
	c := cluster(t, 1, 5)
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	bucket := server.Bucket(t)
	repo, err := store.Open(t.Context(), "s3://"+bucket+"/", s3Options(server.URL))
	if err != nil {
		t.Fatal(err)
	}
	saved, err := snapshot.Save(t.Context(), source(c.Endpoints()...), repo, snapshot.SaveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	m := saved.Manifest
	info, err := server.Client(t).StatObject(t.Context(), bucket, m.ClusterID+"/"+m.Data, minio.StatObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"etcd-version": "3.7.5", "etcd-cluster-id": m.ClusterID, "etcd-member-id": m.MemberID, "etcd-revision-before": "6", "etcdkit-name": m.Name,
	} {
		if got := info.Metadata.Get("X-Amz-Meta-" + name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

// etcd-io/etcd#11695: several endpoints are accepted, even if one of them is dead.
func TestSeveralEndpointsAreAccepted(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, embedded.Options{Members: 3})
	write(t, c.Endpoints()[0], 3)
	repo := store.NewFolder(t.TempDir())
	endpoints := append([]string{"http://127.0.0.1:1"}, c.Endpoints()...)
	saved, err := snapshot.Save(t.Context(), source(endpoints...), repo, snapshot.SaveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if len(saved.Failed) != 1 || saved.Failed[0].Endpoint != endpoints[0] {
		t.Errorf("failed: %v, want the dead endpoint", saved.Failed)
	}
	client, err := dial(t.Context(), saved.Manifest.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	status, err := client.Status(t.Context(), saved.Manifest.Endpoint)
	if err != nil || status.Leader == status.Header.MemberId {
		t.Errorf("taken from the leader %s though followers serve: %v", saved.Manifest.Endpoint, err)
	}
}

// gardener/etcd-backup-restore#749: a snapshot without its SHA-256 is invalid.
func TestDamageIsFoundWhileReading(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, 3)
	var b bytes.Buffer
	if _, err := snapshot.SaveTo(t.Context(), source(c.Endpoints()...), &b, snapshot.SaveOptions{}); err != nil {
		t.Fatal(err)
	}
	whole := b.Bytes()
	flipped := bytes.Clone(whole)
	flipped[len(flipped)/2] ^= 1
	for name, data := range map[string][]byte{
		"trailer cut":        whole[:len(whole)-32],
		"cut in the trailer": whole[:len(whole)-5],
		"cut in the middle":  whole[:len(whole)/2],
		"empty":              {},
		"one bit flipped":    flipped,
		"a text file":        []byte("hello, this is not a snapshot\n"),
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "x.db")
			if err := os.WriteFile(file, data, 0o600); err != nil {
				t.Fatal(err)
			}
			if _, _, err := readAll(openFile(t, file, repository.OpenOptions{})); !errors.Is(err, stream.ErrIncomplete) {
				t.Errorf("got %v, want ErrIncomplete", err)
			}
		})
	}
}

func TestAnEncryptedBackupNeedsItsIdentity(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, 3)
	right, _ := age.GenerateX25519Identity()
	wrong, _ := age.GenerateX25519Identity()
	file := filepath.Join(t.TempDir(), "x.db.age")
	opts := snapshot.SaveOptions{Recipients: []age.Recipient{right.Recipient()}}
	if _, err := snapshot.SaveFile(t.Context(), source(c.Endpoints()...), file, opts); err != nil {
		t.Fatal(err)
	}
	for name, ids := range map[string][]age.Identity{"none": nil, "another": {wrong}} {
		if _, _, err := readAll(openFile(t, file, repository.OpenOptions{Identities: ids})); !errors.Is(err, codec.ErrNoIdentity) {
			t.Errorf("%s: %v, want ErrNoIdentity", name, err)
		}
	}
}

func TestTwoSavesAtTheSameMomentBothSucceed(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, 3)
	repo := store.NewFolder(t.TempDir())
	errs := make(chan error)
	for range 2 {
		go func() {
			_, err := snapshot.Save(t.Context(), source(c.Endpoints()...), repo, snapshot.SaveOptions{})
			errs <- err
		}()
	}
	for range 2 {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}
	if all, err := repository.List(t.Context(), repo, ""); err != nil || len(all) != 2 {
		t.Errorf("%d backups, %v; want 2", len(all), err)
	}
}
