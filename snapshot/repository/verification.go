package repository

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Result is the result of a check.
type Result string

// The results.
const (
	ResultOK      Result = "ok"
	ResultBad     Result = "bad"
	ResultUnknown Result = "unknown" // the check was not possible
	ResultSkipped Result = "skipped" // only of a Check: it was not required, and did not run
)

// Level is the depth of a verification.
type Level string

// The levels. Each includes the previous ones.
const (
	LevelStored   Level = "stored"   // the stored bytes are the ones that were written
	LevelDecoded  Level = "decoded"  // the snapshot is complete and every revision is readable
	LevelRestored Level = "restored" // an etcd server that was restored from it serves the expected data
)

// Verification is the result of one verification of one backup.
type Verification struct {
	Name   string    `json:"name"`
	Result Result    `json:"result"`
	OK     bool      `json:"ok"`              // true if the result is ok
	Level  Level     `json:"level,omitempty"` // the deepest one reached
	At     time.Time `json:"at"`
	Checks []Check   `json:"checks"`

	// Details from the file itself, from level decoded on.
	Revision        int64   `json:"revision,omitempty"`
	Keys            *int64  `json:"keys,omitempty"`
	HashKV          *uint32 `json:"hashKV,omitempty"`
	CompactRevision *int64  `json:"compactRevision,omitempty"`
	ToolVersion     string  `json:"toolVersion,omitempty"`

	// Secrets is set if the backup has Secrets that Kubernetes has encrypted. It is not part of the record in the repository.
	Secrets *Secrets `json:"encryptedSecrets,omitempty"`
	// SecretSamples has one Secret for each of Secrets.Keys, on which to try another configuration.
	SecretSamples []SecretSample `json:"-"`

	// NeedsIdentity means that the content was not checked, because it could not be decrypted.
	NeedsIdentity bool `json:"-"`
	// Doubt is that of the manifest.
	Doubt string `json:"-"`
	// LeftAlone are folders that look like those of killed drills, but were not removed
	// because they may be something else.
	LeftAlone []scratch.Left `json:"-"`
}

// Secrets says whether the Secrets that Kubernetes has encrypted can be opened.
type Secrets struct {
	Config ConfigSource `json:"config,omitempty"` // "" if there was no encryption configuration to try
	Keys   []SecretKey  `json:"keys"`
}

// ConfigSource says where an encryption configuration came from.
type ConfigSource string

// The sources of an encryption configuration.
const (
	ConfigStored ConfigSource = "stored" // with the backup
	ConfigGiven  ConfigSource = "given"
)

// SecretKey is a key with which Kubernetes has encrypted Secrets.
type SecretKey struct {
	Provider string `json:"provider"`
	Name     string `json:"name"`    // "" if it is unknown
	Secrets  int    `json:"secrets"` // how many need it
	Opens    bool   `json:"opens"`
	KMS      bool   `json:"kms"` // only a key management service has the key, so it was not tried
}

// SecretSample is a Secret as etcd stores it, so it is encrypted.
type SecretSample struct{ Key, Value []byte }

// Check is one step of a verification.
type Check struct {
	Name        string  `json:"name"`
	Result      Result  `json:"result"`
	Detail      string  `json:"detail,omitempty"`
	TookSeconds float64 `json:"tookSeconds"`
}

// depth returns the rank of a level, 0 for none.
func (l Level) depth() int {
	return 1 + slices.Index([]Level{LevelStored, LevelDecoded, LevelRestored}, l)
}

// faultDepth returns the depth at which a bad verification failed: the one after the last
// level that it reached.
func (v *Verification) faultDepth() int { return v.Level.depth() + 1 }

// standing returns the verification of a backup that counts, or nil. A bad result counts
// until a later verification of at least the same depth succeeds, because a check of the
// stored bytes does not show whether the database is readable. Without such a bad result,
// the deepest good verification counts, and the newest of those.
func standing(all []*Verification) *Verification {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b *Verification) int {
		// If two have the same time, the bad one counts.
		switch {
		case !a.At.Equal(b.At) || (a.Result == ResultBad) == (b.Result == ResultBad):
			return a.At.Compare(b.At)
		case b.Result == ResultBad:
			return -1
		}
		return 1
	})
	var bad, good *Verification
	for _, v := range all {
		switch {
		case v.Result == ResultBad:
			if bad == nil || v.faultDepth() >= bad.faultDepth() {
				bad = v
			}
		case v.Result != ResultOK:
		default:
			if bad != nil && v.Level.depth() >= bad.faultDepth() {
				bad = nil
			}
			if good == nil || v.Level.depth() >= good.Level.depth() {
				good = v
			}
		}
	}
	if bad != nil {
		return bad
	}
	return good
}

// RecordName returns the name of a verification's record. It contains the level and the
// result, so that a listing only has to read one record for each backup.
func (v *Verification) RecordName() string {
	return v.Name + verifyInfix + v.At.Format(verifyFormat) + "-" + string(v.Result) + "-" + cmp.Or(string(v.Level), noLevel) + ManifestSuffix
}

// noLevel replaces the level in the name of a record if the verification reached none.
const noLevel = "none"

// outlineOf returns the details in the name of a record. It returns nil for names of
// earlier versions, which have none.
func outlineOf(key string) *Verification {
	_, text, _ := strings.Cut(strings.TrimSuffix(key, ManifestSuffix), verifyInfix)
	parts := strings.Split(text, "-")
	if len(parts) != 3 {
		return nil
	}
	at, err := time.Parse(verifyFormat, parts[0])
	v := &Verification{At: at, Result: Result(parts[1]), Level: Level(parts[2])}
	if v.Level == noLevel {
		v.Level = ""
	}
	if err != nil || (v.Result != ResultOK && v.Result != ResultBad) || (v.Level != "" && v.Level.depth() == 0) {
		return nil
	}
	return v
}

// recordSet contains the verifications of one backup. It reads as few records as possible.
type recordSet struct {
	all    []*Verification
	unseen map[*Verification]string // keys of the records that have not been read
	unread error                    // error of a record that could not be read
}

// readStanding returns the verification of a backup that counts, given the keys of its
// records. It selects records by their names, but only a record that was read decides.
// unread is the error of a record that could not be read and may report damage.
func readStanding(ctx context.Context, repo store.Store, keys []string) (v *Verification, unread, err error) {
	r := &recordSet{unseen: map[*Verification]string{}}
	for _, key := range keys {
		if outline := outlineOf(key); outline != nil {
			r.all, r.unseen[outline] = append(r.all, outline), key
		} else if err := r.read(ctx, repo, key); err != nil {
			return nil, nil, err
		}
	}
	for {
		v := standing(r.all)
		if r.unseen[v] == "" {
			unreadOK := r.newestUnreadOK()
			if unreadOK == nil || standing(r.withoutUnreadOK()) == v {
				return v, r.unread, nil
			}
			v = unreadOK
		}
		key := r.unseen[v]
		delete(r.unseen, v)
		r.all = slices.DeleteFunc(r.all, func(o *Verification) bool { return o == v })
		if err := r.read(ctx, repo, key); err != nil {
			return nil, nil, err
		}
	}
}

// isUnreadOK reports whether a verification is good only by the name of its record. A name
// does not disprove damage.
func (r *recordSet) isUnreadOK(v *Verification) bool {
	return r.unseen[v] != "" && v.Result == ResultOK
}

func (r *recordSet) withoutUnreadOK() []*Verification {
	return slices.DeleteFunc(slices.Clone(r.all), r.isUnreadOK)
}

func (r *recordSet) newestUnreadOK() (newest *Verification) {
	for _, v := range r.all {
		if r.isUnreadOK(v) && (newest == nil || v.At.After(newest.At)) {
			newest = v
		}
	}
	return newest
}

// read reads a listed record. If the record is invalid or the store does not return it,
// read sets r.unread, because the record may report damage. Records without a trusted
// signature are ignored.
func (r *recordSet) read(ctx context.Context, repo store.Store, key string) error {
	raw, err := readListed(ctx, repo, key)
	if (err == nil && raw == nil) || errors.Is(err, ErrUntrusted) {
		return nil
	}
	if err != nil && isFatal(ctx, err) {
		return err
	}
	v := &Verification{}
	if err == nil {
		err = json.Unmarshal(raw, v)
	}
	if err == nil && v.Result == "" {
		err = errors.New("the result is missing")
	}
	if err != nil {
		r.unread = fmt.Errorf("read verification record %s: %w", key, err)
		return nil
	}
	r.all = append(r.all, v)
	return nil
}
