package repository

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Parts of the names in a repository. The package documentation shows complete names.
const (
	timeFormat     = "20060102T150405Z"
	verifyFormat   = "20060102T150405.000Z" // with milliseconds, so that two in one second differ
	ManifestSuffix = ".json"
	DataSuffix     = ".db"
	SeenSuffix     = ".seen.json"
	verifyInfix    = ".verify-"
	memberDigits   = 16
	RunDigits      = 8
)

// BaseName returns the name of a backup without any extension.
func BaseName(at time.Time, memberID uint64, run string) string {
	return at.UTC().Format(timeFormat) + "-" + output.ID(memberID) + "-" + run
}

// NewRun returns a random run ID.
func NewRun() string {
	b := make([]byte, RunDigits/2)
	_, _ = rand.Read(b) // documented never to fail
	return hex.EncodeToString(b)
}

// ProbePrefix begins the keys of the objects that CheckStore writes. Keys of backups never
// begin with it.
const ProbePrefix = "etcdkit-check-store-"

// Object contains the parts of an object's name.
type Object struct {
	Cluster string // the folder, 16 hex digits
	Base    string // the backup's name
	Member  string
	Run     string
	At      time.Time
	Arrived time.Time // time by the clock of the store
	Kind    Kind
}

// ahead reports whether the time in the name comes from a clock that was ahead. Such a name
// sorts after those of later backups.
func (o Object) ahead(now time.Time) bool {
	return InFuture(o.At, now) || (!o.Arrived.IsZero() && InFuture(o.At, o.Arrived))
}

// mayFollow reports whether an object may be newer than one with a later name. Names contain the time in seconds, and
// its clock can be ahead by less than maxSkew.
func (o Object) mayFollow(next Object) bool {
	return o.At.Equal(next.At) || (next.At.After(next.Arrived) && o.Arrived.After(next.Arrived))
}

// Kind says what an object contains.
type Kind int

// The kinds of objects.
const (
	KindData Kind = iota
	KindManifest
	KindVerified // a verification record
	KindSeen     // a run that found the cluster unchanged
	KindSignature
	KindFiles // the files that were saved with a backup
)

// ParseKey splits a key of a repository into its parts. It returns false if this program
// did not write the object.
func ParseKey(key string) (Object, bool) {
	if record, ok := strings.CutSuffix(key, SignatureSuffix); ok {
		o, ok := ParseKey(record)
		if !ok || o.Kind == KindData || o.Kind == KindFiles || o.Kind == KindSignature {
			return Object{}, false
		}
		o.Kind = KindSignature
		return o, true
	}
	cluster, file := path.Split(key)
	cluster = strings.TrimSuffix(cluster, "/")
	base, ending, ok := strings.Cut(file, ".")
	if !ok || !isHex(cluster, memberDigits) {
		return Object{}, false
	}
	at, run, ok := parseBase(base)
	if !ok {
		return Object{}, false
	}
	o := Object{Cluster: cluster, Base: base, Member: strings.Split(base, "-")[1], Run: run, At: at}
	ending = "." + ending
	switch {
	case ending == ManifestSuffix:
		o.Kind = KindManifest
	case ending == SeenSuffix:
		o.Kind = KindSeen
	case strings.HasPrefix(ending, verifyInfix) && strings.HasSuffix(ending, ManifestSuffix):
		o.Kind = KindVerified
	case ending == FilesSuffix:
		o.Kind = KindFiles
	case isDataEnding(ending):
		o.Kind = KindData
	default:
		return Object{}, false
	}
	return o, true
}

func parseBase(base string) (at time.Time, run string, ok bool) {
	parts := strings.Split(base, "-")
	if len(parts) != 3 || !isHex(parts[1], memberDigits) || !isHex(parts[2], RunDigits) {
		return at, "", false
	}
	at, err := time.Parse(timeFormat, parts[0])
	return at, parts[2], err == nil
}

func isDataEnding(ending string) bool { return slices.Contains(dataEndings(), ending) }

// dataEndings returns the possible extensions of data objects.
func dataEndings() []string {
	return []string{DataSuffix, DataSuffix + codec.ZstdSuffix, DataSuffix + codec.AgeSuffix, DataSuffix + codec.ZstdSuffix + codec.AgeSuffix}
}

// isHex reports whether s consists of exactly that many lower-case hexadecimal digits.
func isHex(s string, digits int) bool {
	return len(s) == digits && strings.Trim(s, "0123456789abcdef") == ""
}

// Place is what a location names: a repository, one of its clusters, or one backup.
type Place struct {
	Repository string
	Cluster    string // "" if it is not named
	Name       string // of a backup, or latest; "" if it is not named
}

// ParsePlace splits REPO/CLUSTERID/NAME, of which CLUSTERID and NAME are optional. A repository can itself have a name
// that looks like a cluster ID: see HasClusters.
func ParsePlace(location string) Place {
	repo, cluster, name := splitSource(location)
	if path.Base(filepath.ToSlash(location)) != name { // latest is only the default
		name = ""
	}
	if cluster == "" && name == "" {
		repo = location
	}
	return Place{Repository: repo, Cluster: cluster, Name: name}
}

// splitSource splits a source into the repository, the folder of a cluster if given, and
// the name of the backup.
func splitSource(source string) (location, cluster, name string) {
	root := ""
	scheme, source := store.CutScheme(source)
	if scheme == "" {
		source, root = filepath.ToSlash(source), "."
		if path.IsAbs(source) {
			root = ""
		}
	}
	name = "latest"
	last := path.Base(source)
	base, _, _ := strings.Cut(last, ".")
	if _, _, named := parseBase(base); last == "latest" || named {
		name, source = last, strings.TrimSuffix(source, last)
	}
	source = strings.TrimSuffix(source, "/")
	if last := path.Base(source); isHex(last, memberDigits) {
		cluster, source = last, strings.TrimSuffix(strings.TrimSuffix(source, last), "/")
	}
	if source == "" {
		source = root
	}
	return scheme + source + "/", cluster, name
}

// ShortID returns the last part of the name of a backup, which is random.
func ShortID(name string) string { return name[strings.LastIndex(name, "-")+1:] }

// Label names a backup for people, by the ID that a list shows. It returns any other name, such as a path, as it is.
func Label(name string) string {
	if _, run, ok := parseBase(name); ok {
		return "backup " + run
	}
	return name
}

// IsShortID reports whether s has the form of a short ID.
func IsShortID(s string) bool { return isHex(s, RunDigits) }

// BeginsShortID reports whether s has the form of a short ID, or of its first half or more.
func BeginsShortID(s string) bool {
	return len(s) >= RunDigits/2 && len(s) <= RunDigits && isHex(s, len(s))
}

// isCalled reports whether name is the short ID of the backup base, its name, or that of its data or manifest.
// A signature, a record or a range ID..ID does not name a backup.
func isCalled(base, name string) bool {
	data := strings.TrimSuffix(strings.TrimSuffix(name, codec.AgeSuffix), codec.ZstdSuffix)
	if data == base+DataSuffix || name == base+ManifestSuffix {
		return true
	}
	return base == name || (IsShortID(name) && ShortID(base) == name)
}

// SuggestList adds the command that lists the repository to ErrNoBackup. It returns other errors as they are.
func (l *Listing) SuggestList(err error) error {
	if !errors.Is(err, ErrNoBackup) {
		return err
	}
	return hint.With(err, "list the names:%s", hint.Command("etcdkit", "snapshot", "list", l.Repo.URL()))
}

// findNamed returns the only backup with a name or a short ID.
func findNamed(all []*Backup, name string) (found *Backup, err error) {
	for _, b := range all {
		switch {
		case !isCalled(b.Name, name):
		case found == nil:
			found = b
		case found.Name != b.Name:
			return nil, hint.With(fmt.Errorf("%w: %s matches %s and %s", ErrAmbiguous, name, found.Name, b.Name), "use the full name")
		}
	}
	if found == nil {
		err = fmt.Errorf("find backup %s: %w", name, ErrNoBackup)
		// The beginning of an ID is not accepted: a revision can look the same, and would select a backup by chance.
		if i := slices.IndexFunc(all, func(b *Backup) bool { return BeginsShortID(name) && strings.HasPrefix(ShortID(b.Name), name) }); i >= 0 {
			err = hint.With(err, "did you mean %s? Type all %d characters of the ID", ShortID(all[i].Name), RunDigits)
		}
		return nil, err
	}
	return found, nil
}
