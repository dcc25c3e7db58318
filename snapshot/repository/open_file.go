package repository

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// openFile opens a file, and its manifest if there is one.
func openFile(ctx context.Context, name string, opts OpenOptions) (*Opened, error) {
	m, err := opts.Signing.ManifestOf(name)
	if err != nil {
		return nil, err
	}
	dir, file := filepath.Split(name)
	body, size, err := store.NewFolder(dir).Get(ctx, file)
	if err != nil {
		return nil, err
	}
	o, err := openStored(ctx, body, size, name, m, opts)
	if err == nil && m != nil {
		o.readFiles = func(ctx context.Context) ([]bundle.File, error) { return m.ReadFilesBeside(ctx, name, opts.Identities) }
	}
	return o, err
}

// ManifestOf reads the manifest of a file: FILE.json, or in a repository the name without
// its extension and with .json. It returns nil if the manifest is missing.
func ManifestOf(name string) (*Manifest, error) { return Signing{}.ManifestOf(name) }

// ManifestOf reads the manifest of a file. If the manifest is missing, it returns nil, or
// ErrUntrusted if s requires signatures.
func (s Signing) ManifestOf(name string) (*Manifest, error) {
	m, err := s.manifestOf(name)
	if err == nil && m == nil && s.Trusting() {
		err = fmt.Errorf("%s: %w: the file has no manifest", name, ErrUntrusted)
	}
	return m, err
}

func (s Signing) manifestOf(name string) (*Manifest, error) {
	m, err := s.readManifest(name+ManifestSuffix, name)
	if !s.Trusting() { // a script may have a FILE.json of its own
		err = nil
	}
	base, _, _ := strings.Cut(filepath.Base(name), ".")
	if _, _, ok := parseBase(base); ok && m == nil && err == nil {
		return s.readManifest(filepath.Join(filepath.Dir(name), base+ManifestSuffix), name)
	}
	return m, err
}

// keptMark is in the name of a file that a save has kept.
const keptMark = ".before-"

// KeptName returns the name under which a save keeps a file from before an event. Its manifest and signature keep the old name inside.
func KeptName(name, event string) string { return name + keptMark + event }

// readManifest returns the manifest at path, or nil if there is none, or if it is not that of the file called name.
func (s Signing) readManifest(path, name string) (*Manifest, error) {
	raw, err := regular.ReadFile(path, MaxManifest)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil //nolint:nilnil // it has none
	}
	if err != nil {
		return nil, fmt.Errorf("read manifest: %w", err)
	}
	m, err := ParseManifest(raw)
	isKept, writtenAs := err == nil && strings.HasPrefix(filepath.Base(name), m.Data+keptMark), filepath.Base(path)
	if isKept {
		writtenAs = m.Data + ManifestSuffix
	}
	if err := s.checkFile(path, writtenAs, raw); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", path, err)
	}
	if m.Data != filepath.Base(name) && !isKept {
		return nil, nil //nolint:nilnil // it has none
	}
	return m, nil
}

// Describes returns an error if an unencoded snapshot is not the one that was stored.
func (m *Manifest) Describes(c restore.Copied) error {
	if hex.EncodeToString(c.FileSHA256[:]) != m.SnapshotSHA256 || m.StoredSHA256 != m.SnapshotSHA256 {
		return fmt.Errorf("%w: %w", stream.ErrIncomplete, errOther)
	}
	return nil
}

// Outline returns what a plan can know without reading the snapshot.
func (m *Manifest) Outline() restore.Outline {
	known := restore.Outline{Revision: m.LatestRevision(), Auth: m.Auth}
	if m.CompactRevision != nil {
		known.CompactRevision = *m.CompactRevision
	}
	return known
}

// Another program, such as etcdctl in a cron job, may overwrite a snapshot that has a manifest.
// FILE.json then describes the old snapshot. The new one is checked by the SHA-256 at its
// end, unless signatures are required.

// Outdated returns a note that the manifest of a snapshot is ignored, or "" if the manifest
// counts. Call it for an unencoded snapshot that differs from its manifest. The manifest is
// ignored if the SHA-256 at the end of the snapshot is correct.
func (s Signing) Outdated(name string, c restore.Copied) string {
	beside, outdated := s.MayBeOutdated(name)
	if !outdated || c.Trailer == nil || !bytes.Equal(c.Trailer, c.DatabaseSHA256[:]) {
		return ""
	}
	return IgnoredNote(beside)
}

// MayBeOutdated returns the name of FILE.json, and whether it may be ignored. Manifests in a
// repository have other names and are never ignored, because only etcdkit writes there.
func (s Signing) MayBeOutdated(name string) (beside string, may bool) {
	beside = name + ManifestSuffix
	_, err := os.Lstat(beside)
	return beside, err == nil && !s.Trusting()
}

// IgnoredNote returns the note that a manifest is ignored.
func IgnoredNote(manifest string) string {
	return manifest + " is ignored: it describes an earlier snapshot that another program has overwritten; the SHA-256 at the end of the new snapshot is correct"
}
