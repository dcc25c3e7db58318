package verify

import (
	"errors"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestScratchSpaceOfAVerification(t *testing.T) {
	t.Parallel()
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	plain, packed := &repository.Manifest{SnapshotBytes: 100}, &repository.Manifest{SnapshotBytes: 100, Compression: "zstd"}
	secret := &repository.Manifest{SnapshotBytes: 100, Recipients: []string{"age1"}}
	for name, tc := range map[string]struct {
		manifest   *repository.Manifest
		file       string
		level      repository.Level
		identities []age.Identity
		want       int64
	}{
		"a plain local file":           {plain, "f", "", nil, 0},
		"its drill":                    {plain, "f", repository.LevelRestored, nil, 100},
		"a plain object":               {plain, "", repository.LevelDecoded, nil, 100},
		"its drill, too":               {plain, "", repository.LevelRestored, nil, 200},
		"the stored bytes alone":       {packed, "", repository.LevelStored, nil, 0},
		"a compressed local file":      {packed, "f", "", nil, 100},
		"encrypted, without identity":  {secret, "f", "", nil, 0},
		"encrypted, with its identity": {secret, "f", "", []age.Identity{identity}, 100},
		"without manifest":             {nil, "f", repository.LevelRestored, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := subject{manifest: tc.manifest, file: tc.file}
			if got := s.scratchBytes(Options{Level: tc.level, Identities: tc.identities}); got != tc.want {
				t.Errorf("got %d, want %d", got, tc.want)
			}
		})
	}
	s := subject{manifest: &repository.Manifest{SnapshotBytes: 1 << 60}}
	if _, err := verify(t.Context(), s, Options{Scratch: t.TempDir()}); !errors.Is(err, freespace.ErrTooLittle) {
		t.Errorf("verify: %v, want freespace.ErrTooLittle before anything is read", err)
	}
}
