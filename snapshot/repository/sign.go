package repository

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// SignatureSuffix is appended to the complete name of an object to get the name of its
// signature.
const SignatureSuffix = ".minisig"

// maxSignature is the maximum size of a signature file in bytes. A usual one has two
// comments and 180 bytes.
const maxSignature = 8 << 10

// ErrUntrusted means that no trusted key has signed an object. It also matches errManifest,
// because an untrusted manifest does not count as one.
var ErrUntrusted error = untrusted{}

type untrusted struct{}

func (untrusted) Error() string        { return "not signed by a trusted key" }
func (untrusted) Is(target error) bool { return target == errManifest }

// Signing contains the key that signs written records, and the keys that are trusted when
// records are read. Signatures have the format of minisign. Each is a file of its own, and
// its trusted comment contains the name of the signed file, so a signed file is not valid
// under another name. The zero value signs nothing and accepts everything.
type Signing struct {
	Key   *minisign.PrivateKey
	Trust []minisign.PublicKey
}

// Trusting reports whether signatures are required.
func (s Signing) Trusting() bool { return len(s.Trust) > 0 }

// TrustsItself reports whether the signatures of Key are accepted.
func (s Signing) TrustsItself() bool {
	return !s.Trusting() ||
		(s.Key != nil && slices.ContainsFunc(s.Trust, func(key minisign.PublicKey) bool { return key.Equal(s.Key.Public()) }))
}

// ParseSigningKey parses a secret key in the format of minisign. password is only used if
// the key is encrypted. Errors contain neither the key nor the password.
func ParseSigningKey(raw []byte, password string) (*minisign.PrivateKey, error) {
	var key minisign.PrivateKey
	raw = text.Trimmed(raw)
	if !minisign.IsEncrypted(raw) {
		if err := key.UnmarshalText(raw); err != nil {
			return nil, errors.New("not a minisign secret key")
		}
		return &key, nil
	}
	if password == "" {
		return nil, hint.With(errors.New("the key is encrypted with a password"), "pass the file with the password with --sign-password-file, or create a key without a password: minisign -G -W")
	}
	key, err := minisign.DecryptKey(password, raw)
	if err != nil {
		return nil, hint.With(errors.New("cannot decrypt the key: wrong password or damaged file"), "%s", text.SpaceIn(password))
	}
	return &key, nil
}

// ParseTrust parses public keys in the format of minisign, one per line, with or without
// the comment lines of minisign.
func ParseTrust(raw []byte) (keys []minisign.PublicKey, err error) {
	for line := range strings.Lines(string(text.Trimmed(raw))) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") || strings.HasPrefix(line, "untrusted comment:") {
			continue
		}
		var key minisign.PublicKey
		if err := key.UnmarshalText([]byte(line)); err != nil {
			return nil, errors.New("not a minisign public key, which begins with RW")
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, errors.New("the file contains no public key")
	}
	return keys, nil
}

// signedName returns the trusted comment for the signature of a file.
func signedName(name string) string { return "file:" + name }

// sign returns the signature of a record that is stored under name.
func (s Signing) sign(name string, raw []byte) ([]byte, error) {
	message := minisign.NewReader(bytes.NewReader(raw))
	if _, err := io.Copy(io.Discard, message); err != nil {
		return nil, err
	}
	return message.SignWithComments(*s.Key, signedName(name), "signed by etcdkit with "+keyID(s.Key.ID())), nil
}

// keyID formats a key ID like minisign.
func keyID(id uint64) string { return fmt.Sprintf("key %016X", id) }

// checkRead is check, with the error that reading the signature returned.
func (s Signing) checkRead(name string, raw, signature []byte, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, store.ErrNotExist):
		return fmt.Errorf("%w: %s has no signature", ErrUntrusted, name)
	case err != nil:
		return fmt.Errorf("read signature: %w", err)
	}
	return s.check(name, raw, signature)
}

// check returns ErrUntrusted unless a trusted key has signed raw under this name.
func (s Signing) check(name string, raw, signature []byte) error {
	var parsed minisign.Signature
	if err := parsed.UnmarshalText(signature); err != nil {
		return fmt.Errorf("%w: %s is not a minisign signature", ErrUntrusted, name+SignatureSuffix)
	}
	for _, key := range s.Trust {
		if key.ID() != parsed.KeyID {
			continue
		}
		switch {
		case !minisign.Verify(key, raw, signature):
			return fmt.Errorf("%w: %s has changed since it was signed with %s", ErrUntrusted, name, keyID(key.ID()))
		case parsed.TrustedComment != signedName(name):
			return fmt.Errorf("%w: %s was signed under a different name", ErrUntrusted, name)
		}
		return nil
	}
	return fmt.Errorf("%w: %s is signed with %s", ErrUntrusted, name, keyID(parsed.KeyID))
}

// checkFile checks the signature of a local file, if signatures are required.
func (s Signing) checkFile(name, writtenAs string, raw []byte) error {
	if !s.Trusting() {
		return nil
	}
	signature, err := regular.ReadFile(name+SignatureSuffix, maxSignature)
	return s.checkRead(writtenAs, raw, signature, err)
}

// Repository returns a repository that signs every record that is written, and returns only
// records with a trusted signature. Records are all JSON documents: manifests,
// verifications and "unchanged" records.
func (s Signing) Repository(repo store.Store) store.Store {
	if s.Key == nil && !s.Trusting() {
		return repo
	}
	return &signed{repo, s}
}

// signed is a repository with signed records.
type signed struct {
	store.Store
	Signing
}

// Unwrap gives the functions of package store access to what the store can do beyond its interface.
func (s *signed) Unwrap() store.Store { return s.Store }

// WithoutSigning returns the store inside a signed repository.
func WithoutSigning(repo store.Store) store.Store {
	if s, ok := repo.(*signed); ok {
		return s.Store
	}
	return repo
}

// FolderOf returns the folder of a repository, and false if the repository is not a folder.
func FolderOf(repo store.Store) (*store.Folder, bool) {
	folder, ok := WithoutSigning(repo).(*store.Folder)
	return folder, ok
}

// IsSigning reports whether a repository signs its records.
func IsSigning(repo store.Store) bool {
	s, ok := repo.(*signed)
	return ok && s.Key != nil
}

// StoredKeys returns the keys of a backup or a segment, including its signature, in the order in which they are stored.
func StoredKeys(repo store.Store, data, manifest string) []string {
	if IsSigning(repo) {
		return []string{data, manifest + SignatureSuffix, manifest}
	}
	return []string{data, manifest}
}

// Trusted returns a repository with only those records that have a trusted signature. For a run that signs, that is by default its own.
func Trusted(repo store.Store) store.Store {
	if s, ok := repo.(*signed); ok {
		return s.Trusted()
	}
	return repo
}

// TrustedLog returns a log as readers see it who trust this run. Merging it does not change what is trusted: the signature of a pack
// would make a forged segment valid.
func TrustedLog(repo store.Store, cluster, lineage string) *changelog.Log {
	return &changelog.Log{Repository: Trusted(repo), ClusterID: cluster, Lineage: lineage, CannotSign: !IsSigning(repo)}
}

// Trusted returns the repository with only those records that have a trusted signature, by default that of its own key.
func (s *signed) Trusted() store.Store {
	if s.Trusting() {
		return s
	}
	own, _ := s.Key.Public().(minisign.PublicKey) // always has this type
	return &signed{s.Store, Signing{Key: s.Key, Trust: []minisign.PublicKey{own}}}
}

// Accepts reports whether a signature of a record is valid, and made with a trusted key.
func (s *signed) Accepts(key string, record, signature []byte) bool {
	return s.check(path.Base(key), record, signature) == nil
}

func isRecord(key string) bool { return strings.HasSuffix(key, ManifestSuffix) }

// Put stores the signature of a record, then the record. A signature without its record has
// no effect. The metadata of the record gets a copy of the signature, because an Idle and its signature cannot be replaced together.
func (s *signed) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if s.Key == nil || !isRecord(key) {
		return s.Store.Put(ctx, key, src, opts)
	}
	raw, err := io.ReadAll(src)
	if err != nil {
		return 0, err
	}
	signature, err := s.sign(path.Base(key), raw)
	if err != nil {
		return 0, err
	}
	if _, err := s.Store.Put(ctx, key+SignatureSuffix, bytes.NewReader(signature), store.PutOptions{Size: int64(len(signature))}); err != nil {
		return 0, err
	}
	if cluster, _, _ := strings.Cut(key, "/"); strings.HasPrefix(key, changelog.Folder(cluster)) { // a save checks its own objects
		if _, err := s.Stat(ctx, key+SignatureSuffix); err != nil {
			return 0, fmt.Errorf("check the stored signature: %w", err)
		}
	}
	return s.Store.Put(ctx, key, bytes.NewReader(raw), changelog.AttachSignature(opts, signature))
}

// Get opens an object. It reads a record and its signature completely, and returns the
// record only if the signature is valid.
func (s *signed) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if !s.Trusting() || !isRecord(key) {
		return s.Store.Get(ctx, key)
	}
	body, size, err := s.Store.Get(ctx, key)
	if err != nil {
		return nil, 0, err
	}
	raw, err := readBody(body, size, key, MaxManifest)
	if err != nil {
		return nil, 0, err
	}
	// A run that is killed while it replaces the Idle leaves the old one beside the new signature.
	if changelog.IsIdle(key) && s.check(path.Base(key), raw, changelog.AttachedSignature(body)) == nil {
		return bodyOf(raw)
	}
	signature, err := readObject(ctx, s.Store, key+SignatureSuffix, maxSignature)
	if err := s.checkRead(path.Base(key), raw, signature, err); err != nil {
		return nil, 0, err
	}
	return bodyOf(raw)
}
